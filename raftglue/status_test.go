package raftglue

import (
	"testing"
	"time"
)

// quietWorld is a world of three whose members have applied five records.
func quietWorld(t *testing.T) (w *world, l *process) {
	t.Helper()
	w = formedWorld(t, 3)
	l = w.led()
	for range 5 {
		w.mustCommit(time.Second)
	}
	w.within(time.Second, "all have applied all", func() bool {
		for _, p := range w.procs {
			if s := p.Status(); s.AppliedIndex != s.LastIndex || len(p.reg.all()) != 5 {
				return false
			}
		}
		return true
	})
	return w, l
}

// TestStatus holds what nodes say of themselves to what a test can know.
func TestStatus(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w, l := quietWorld(t)
		defer w.stopAll()
		self := l.slotNow()
		before := l.Status()
		for slot, p := range w.procs {
			s, role := p.Status(), "follower"
			if p == l {
				role = "leader"
			}
			if !s.Formed || s.Slot != slot || s.Size != 3 || s.Durable || s.Incarnation != p.inc.String() || !s.Ready || s.ChangePending {
				t.Errorf("slot %d: %+v", slot, s)
			}
			if s.Role != role || s.Term == 0 || s.Term != before.Term || s.LeaderSlot != self ||
				s.Leader != w.members[self] || s.LeaderAddresses != "v1="+w.members[self] {
				t.Errorf("slot %d: a %s in term %d, slot %d at %s leads; want a %s, %d, %d", slot, s.Role, s.Term, s.LeaderSlot, s.Leader, role, before.Term, self)
			}
			if s.LastIndex < 5 || s.CommitIndex != s.LastIndex || s.LogEntries < 5 || s.LogBytes < 5 || s.RecordsInFlight != 0 {
				t.Errorf("slot %d: commit %d, last %d, log of %d entries, %d bytes, %d records in flight", slot, s.CommitIndex, s.LastIndex, s.LogEntries, s.LogBytes, s.RecordsInFlight)
			}
			if s.SinceContact < 0 || s.SinceContact > testElection || s.SnapshotIndex != 0 || s.SnapshotAge != -1 {
				t.Errorf("slot %d: contact %v ago, snapshot %d, %v old", slot, s.SinceContact, s.SnapshotIndex, s.SnapshotAge)
			}
		}
		if before.Elections == 0 {
			t.Error("the leader has won no election")
		}
	})
}

// What a leader says while a record is on its way, and of its snapshot.
func TestStatusOfTheLog(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w, l := quietWorld(t)
		defer w.stopAll()
		before := l.Status()
		count := func(from int) (n uint64) {
			s := l.Status()
			for _, b := range s.Commits.Buckets[from:] {
				n += b
			}
			return n
		}
		if got := count(0); got != 5 {
			t.Errorf("%d commits were measured, want 5", got)
		}

		const late = 60 * time.Millisecond // less than the lease
		w.isolate(l.slotNow())
		l.Propose([]byte("late"), func() {})
		wait(late)
		s := l.Status()
		if s.LastIndex != before.LastIndex+1 || s.CommitIndex != before.CommitIndex || s.AppliedIndex != before.AppliedIndex ||
			s.RecordsInFlight != 1 || s.LogEntries != before.LogEntries+1 {
			t.Errorf("with a record on its way: %+v; before: %+v", s, before)
		}
		for slot, p := range w.procs {
			if got := p.Status().SinceContact; got < late {
				t.Errorf("slot %d: contact %v ago, want %v at least", slot, got, late)
			}
		}
		w.net.HealAll()
		w.within(time.Second, "it is committed", func() bool { return count(0) == 6 })
		if s := l.Status(); s.Commits.Sum < late || count(16) != 1 { // 2^15 microseconds and more
			t.Errorf("commits took %v in all, %d of them more than 32 ms; want %v at least, and one", s.Commits.Sum, count(16), late)
		}

		c := l.consensus.Load()
		if err := c.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		wait(2 * time.Second)
		if s := l.Status(); s.SnapshotIndex == 0 || s.SnapshotAge < 2*time.Second || s.SnapshotAge > 2*time.Second+2*time.Millisecond {
			t.Errorf("snapshot %d, %v old; want 2 s", s.SnapshotIndex, s.SnapshotAge)
		}
	})
}

// What is said of a member that is silent, by itself and by its leader, and by one that has stopped.
func TestStatusOfWhoIsSilent(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w, l := quietWorld(t)
		defer w.stopAll()
		self := l.slotNow()
		gone := (self + 1) % 3
		wait(2 * time.Second) // the leader asks what they have applied once a second
		for range 10 {
			w.mustCommit(time.Second)
		}
		for _, m := range l.Status().Members {
			if m.Lag > 1 { // a follower hears of a commit with the next entry
				t.Errorf("slot %d is %d entries behind, while all go on", m.Slot, m.Lag)
			}
		}
		wait(2 * time.Second)
		w.isolate(gone)
		for range 3 {
			w.mustCommit(time.Second)
		}
		w.within(5*time.Second, "the leader sees that it is silent", func() bool {
			for _, m := range l.Status().Members {
				if m.Leader != (m.Slot == self) || m.Self != (m.Slot == self) || m.State != "voter" {
					t.Fatalf("members: %+v", m)
				}
				if m.Slot == gone && (!m.Seen || m.Live || m.Lag != 3) || m.Slot != gone && (!m.Live || m.Lag != 0) {
					return false
				}
			}
			return true
		})
		w.within(time.Second, "it looks for another leader", func() bool {
			s := w.procs[gone].Status()
			return s.Role == "candidate" && s.LeaderSlot == -1 && !s.Ready && s.Reason != ""
		})

		w.net.HealAll()
		w.procs[self] = nil
		l.kill(t)
		if s := l.Status(); s.Role != "stopped" {
			t.Errorf("a node that has stopped is a %s", s.Role)
		}
		if r := l.reg.now(); r.Leading || r.Active || r.Leader.Known {
			t.Errorf("a node that has stopped: %+v", r)
		}
	})
}
