package raftglue

import (
	"errors"
	"fmt"
	"hash/fnv"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// The values in this file are those of released versions, which can be members of the same cluster or reopen its data. Add to
// them, but change none. The peers package pins the handshake and the JSON messages.

func TestReleasedRefusalOfALateSnapshot(t *testing.T) {
	const text = "raftglue: the snapshot is already applied"
	if !strings.Contains(errLate.Error(), text) {
		t.Errorf("a released leader does not understand %q", errLate)
	}
	if !isLate(errors.New(text + " (raftglue: a snapshot of what is applied already)")) {
		t.Error("a follower of 1.20.0 is not understood")
	}
	if isLate(nil) || isLate(errors.New("short read")) {
		t.Error("another outcome counts as a late snapshot")
	}
}

func TestReleasedEncodings(t *testing.T) {
	const incarnation = "01000000000000000000000000000000"
	member := peers.Member{Slot: 2, Client: "a:1", Peer: "a:2", Inc: peers.Incarnation{1}}
	hash := fnv.New64a()
	fmt.Fprint(hash, "0 2@a:1#"+incarnation+" a:2#"+incarnation+"\n")
	request := appendRequest(nil, &raft.AppendEntriesRequest{
		ProtocolVersion: 3, ID: []byte("i"), Addr: []byte("a"),
		Term: 300, PrevLogEntry: 5, PrevLogTerm: 4, LeaderCommitIndex: 2,
		Entries: []*raft.Log{{Index: 6, Term: 7, Type: raft.LogNoop, Data: []byte("d"), Extensions: []byte("e")}},
	})
	response := appendResponse(nil, raft.RPCResponse{
		Response: &raft.AppendEntriesResponse{Term: 7, LastLog: 6, Success: true}, Error: errors.New("x"),
	})
	for _, c := range [][2]string{
		{string(serverID(member)), "2@a:1#" + incarnation},
		{string(serverAddress(member)), "a:2#" + incarnation},
		{fmt.Sprint(configHash(allVoters([]peers.Member{member}))), fmt.Sprint(hash.Sum64())},
		{string(request), "\x03\x01i\x01a\xac\x02\x05\x04\x02\x01\x06\x07\x01\x01d\x01e"},
		{string(response), "\x07\x06\x01\x00\x01x"},
		{fmt.Sprint(lengthBytes, raft.DefaultConfig().ProtocolVersion, raft.SnapshotVersionMax), "4 3 1"},
		{keyVote, "ticketing vote"},
		{keyMembersRead, "ticketing members read"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, released as %q", c[0], c[1])
		}
	}
}

// A follower measures its lag only against a node that reports this role.
func TestReleasedLeaderRole(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		if s := w.led().answer(&peers.Question{Op: peers.OpMembers}).Status; s.Role != "leader" || s.LastIndex == 0 {
			t.Errorf("the leader reports role %q and last index %d", s.Role, s.LastIndex)
		}
	})
}
