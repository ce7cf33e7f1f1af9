package raftglue

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A member that was cut off is a candidate in the leader's term. A snapshot may be the last that it hears of that leader.
func TestACandidateForgetsTheSenderOfASnapshot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		leader := w.led()
		slot := leader.slotNow()
		alone := w.procs[(slot+1)%3]
		c := alone.consensus.Load()
		address, id := c.raft.LeaderWithID()
		w.kill((slot + 2) % 3)
		w.kill(slot)
		w.within(5*time.Second, "it is a candidate", func() bool { return c.raft.State() == raft.Candidate })

		request := &raft.InstallSnapshotRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(address),
			SnapshotVersion: raft.SnapshotVersionMax, Term: c.raft.CurrentTerm(), LastLogIndex: 1, LastLogTerm: 1,
			Configuration: raft.EncodeConfiguration(c.configuration()),
		}
		var response raft.InstallSnapshotResponse
		if err := c.trans.InstallSnapshot(alone.raftID(), c.trans.LocalAddr(), request, &response, strings.NewReader("")); err != nil {
			t.Fatal(err)
		}
		if alone.leaderPeer() == "" {
			t.Fatal("the snapshot has not arrived")
		}
		// While it knows a leader, it votes for nobody else.
		w.within(5*time.Second, "it forgets the leader", func() bool { return alone.leaderPeer() == "" })
	})
}
