package raftglue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Machine is the server's lock table, as Raft's goroutines see it: every call blocks until whoever has the turn has
// done it, which must never wait for Raft. It is called until Node.Stop has returned.
//
// The first byte of a record, and of a snapshot, is the version of its format. An error of Apply or Restore says that it
// cannot be read: the node takes part no more, and nothing is applied, snapshotted or restored after it.
type Machine interface {
	// Apply is given committed records in the order of the log. The records are lent until it returns.
	Apply(records [][]byte) error
	// Snapshot begins a snapshot of the replicated state after all that Apply was given, and returns at once. What it returns
	// gives the bytes, which are not changed any more, or nil if the server has stopped: it is called on another goroutine, once
	// at most, while records are applied.
	Snapshot() func() []byte
	// Restore replaces the replicated state, and ends the own stint. The snapshot is lent until it returns.
	Restore(snapshot []byte) error
	// HighestToken is the highest token that the replicated state has issued; 0: none. It does not block, and any goroutine may
	// call it.
	HighestToken() uint64
	// ShortenGrace, on the leader, has the grace end that soon, and returns when that is agreed on.
	ShortenGrace(ctx context.Context, left time.Duration) error
	// Role tells of a change of role, or of the leader that is known. Calls come in order, from one goroutine; before
	// the first the node is not active. That leadership was lost is told even if it has come back since.
	Role(r Role)
}

// ErrNewerVersion says that the log has come to what only a newer version can read. Whoever went on without it would have
// another state than the others.
var ErrNewerVersion = errors.New("a newer version of the server has written what comes next in the log: install that version " +
	"on this node too")

// fsm hands what Raft has committed to the Machine. Raft's FSM goroutine calls it, and at a start the caller of newRaft.
type fsm struct {
	machine Machine
	reads   uint8 // Config.Reads
	// configured is told each configuration that is committed, in order, but for those that a snapshot passes over; then nil.
	configured func(*raft.Configuration)
	fail       func(error)   // takes the node out of its cluster
	version    atomic.Uint32 // the highest of a record or snapshot so far
	unread     atomic.Pointer[error]
	records    [][]byte
	results    []any

	committed func(index, term uint64) // is told the last entry of each batch
	applied   atomic.Uint64            // index of the last entry that the Machine has been given

	snapshotBytes atomic.Int64 // size of the last snapshot written or restored
	restoring     sync.Mutex   // held by Restore, and by a capture outside Raft's FSM goroutine
}

// readable says whether this version reads a record or a snapshot.
func (f *fsm) readable(b []byte) error {
	if len(b) == 0 {
		return nil // the Machine says what that is
	}
	if b[0] > f.reads {
		return fmt.Errorf("%w (log format %d; this node reads up to %d)", ErrNewerVersion, b[0], f.reads)
	}
	f.version.Store(max(f.version.Load(), uint32(b[0])))
	return nil
}

// halt takes the node out for good because of what it cannot read.
func (f *fsm) halt(err error) {
	if f.unread.CompareAndSwap(nil, &err) {
		f.fail(err)
	}
}

// ApplyBatch is part of raft.BatchingFSM. Raft counts a record as applied that cannot be read. That does no harm: the node hears and
// answers nobody any more when this returns, and gives no snapshot.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	last := logs[len(logs)-1]
	f.committed(last.Index, last.Term)
	f.records = f.records[:0]
	var unread error
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			cfg := raft.DecodeConfiguration(l.Data)
			f.configured(&cfg)
		} else if unread == nil {
			if unread = f.readable(l.Data); unread == nil {
				f.records = append(f.records, l.Data)
			}
		}
	}
	if f.unread.Load() == nil && len(f.records) > 0 {
		unread = cmp.Or(f.machine.Apply(f.records), unread)
		clear(f.records)
	}
	if unread != nil {
		f.halt(unread)
	}
	f.applied.Store(last.Index)
	for len(f.results) < len(logs) {
		f.results = append(f.results, nil)
	}
	return f.results[:len(logs)]
}

// Apply is part of raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { f.ApplyBatch([]*raft.Log{l}); return nil }
