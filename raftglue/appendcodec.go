package raftglue

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"
)

// The messages of a peers.KindAppend connection. Numbers are uvarints, and byte strings are preceded by their length.
//
//	request   protocolVersion id address term prevIndex prevTerm commitIndex count {index term type data extensions}
//	response  term lastIndex success noRetryBackoff error
//
// Fields that Raft does not act on are not sent: the response header, the deprecated Leader and AppendedAt.

var errBadAppend = errors.New("raftglue: malformed replication message")

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendBytes(b, s []byte) []byte { return append(binary.AppendUvarint(b, uint64(len(s))), s...) }

func appendHeader(b []byte, h *raft.RPCHeader) []byte {
	return appendBytes(appendBytes(appendNumbers(b, uint64(h.ProtocolVersion)), h.ID), h.Addr)
}

func appendRequest(b []byte, r *raft.AppendEntriesRequest) []byte {
	b = appendHeader(b, &r.RPCHeader)
	b = appendNumbers(b, r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex, uint64(len(r.Entries)))
	for _, e := range r.Entries {
		b = appendBytes(appendBytes(appendNumbers(b, e.Index, e.Term, uint64(e.Type)), e.Data), e.Extensions)
	}
	return b
}

func appendResponse(b []byte, result raft.RPCResponse) []byte {
	r, ok := result.Response.(*raft.AppendEntriesResponse)
	if !ok {
		r = new(raft.AppendEntriesResponse)
	}
	var failure []byte
	if result.Error != nil {
		failure = []byte(result.Error.Error())
	}
	return appendBytes(appendNumbers(b, r.Term, r.LastLog, uint64(btoi(r.Success)), uint64(btoi(r.NoRetryBackoff))), failure)
}

// decodeRequest parses b into r. The header aliases b; the entries, which Raft keeps, do not.
func decodeRequest(b []byte, r *raft.AppendEntriesRequest) error {
	in := fields{rest: b}
	*r = raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersion(in.number()), ID: in.bytes(), Addr: in.bytes(),
		Term: in.number(), PrevLogEntry: in.number(), PrevLogTerm: in.number(), LeaderCommitIndex: in.number(),
	}
	count := in.number()
	for i := uint64(0); i < count && !in.bad; i++ {
		r.Entries = append(r.Entries, &raft.Log{
			Index: in.number(), Term: in.number(), Type: raft.LogType(in.number()),
			Data: bytes.Clone(in.bytes()), Extensions: bytes.Clone(in.bytes()),
		})
	}
	return in.end()
}

// decodeResponse parses b into r, and returns the follower's error if it reported one.
func decodeResponse(b []byte, r *raft.AppendEntriesResponse) error {
	in := fields{rest: b}
	*r = raft.AppendEntriesResponse{Term: in.number(), LastLog: in.number(), Success: in.number() == 1, NoRetryBackoff: in.number() == 1}
	failure := in.bytes()
	if failure != nil {
		return errors.New(string(failure))
	}
	return in.end()
}

// fields reads a message. After a malformed field, end reports an error.
type fields struct {
	rest []byte
	bad  bool
}

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 {
		f.bad = true
		return 0
	}
	f.rest = f.rest[size:]
	return n
}

// bytes returns nil for an empty string.
func (f *fields) bytes() (s []byte) {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.bad = true
	} else if n > 0 {
		s, f.rest = f.rest[:n], f.rest[n:]
	}
	return s
}

func (f *fields) end() error {
	if f.bad || len(f.rest) > 0 {
		return errBadAppend
	}
	return nil
}
