package raftglue

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

const (
	slowLinkBytesPerSecond = 2_000_000 / 8
	rushRecords            = 48
	rushRecordBytes        = 64 << 10
	// rushTransfer is how long the slow link needs for the records of a rush.
	rushTransfer = rushRecords * rushRecordBytes * time.Second / slowLinkBytesPerSecond
)

// rush commits large records.
func (w *world) rush() {
	w.t.Helper()
	l := w.led()
	for range rushRecords {
		w.next++
		rec := fmt.Sprint(w.next, strings.Repeat("x", rushRecordBytes))
		if err := l.propose(rec, time.Second); err != nil {
			w.t.Fatalf("proposing: %v", err)
		}
		w.acked = append(w.acked, rec)
	}
}

// missRush keeps a follower down during a rush, and returns its slot.
func (w *world) missRush() int {
	slot := w.leadership().follower(1)
	w.kill(slot)
	w.rush()
	return slot
}

func (w *world) records(slot int) int { return len(w.procs[slot].reg.all()) }

// untilCaughtUp returns how long a member takes to apply what has been acknowledged.
func (w *world) untilCaughtUp(slot int, limit time.Duration) time.Duration {
	w.t.Helper()
	began := time.Now()
	w.within(limit, "caught up", func() bool { return w.records(slot) >= len(w.acked) })
	return time.Since(began)
}

// awaitSomeParts returns while a member that missed a rush is between two parts of it.
func (w *world) awaitSomeParts(slot int) {
	w.t.Helper()
	w.within(rushTransfer, "some parts", func() bool { return w.records(slot) > len(w.acked)-rushRecords*3/4 })
	if w.records(slot) >= len(w.acked) {
		w.t.Fatal("the rush has arrived in one piece")
	}
}

func TestAQuorumBehindASlowLinkCommitsAgain(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		slot := w.missRush()
		w.throttle(slowLinkBytesPerSecond)
		w.start(slot)
		w.kill(l.follower(2))
		w.untilGrant(2 * rushTransfer)
	})
}

func TestOneRecordMayTakeLongerThanTheTimeout(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		w.throttle(slowLinkBytesPerSecond / 2)
		if err := w.led().propose(strings.Repeat("x", 500_000), 10*time.Second); err != nil {
			w.t.Errorf("a record that takes 4 s was not committed: %v", err)
		}
	})
}

func TestAFailureBetweenTwoParts(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(w slowWorld, slot int){
		"the leader dies":       func(w slowWorld, _ int) { w.kill(w.led().slotNow()) },
		"the leader is cut off": func(w slowWorld, _ int) { w.isolate(w.led().slotNow()) },
		"the follower restarts": func(w slowWorld, slot int) {
			w.kill(slot)
			w.start(slot)
		},
		"the link is cut": func(w slowWorld, slot int) { w.isolate(slot) },
	} {
		t.Run(name, func(t *testing.T) {
			inSlowWorld(t, 3, func(w slowWorld) {
				slot := w.missRush()
				w.throttle(slowLinkBytesPerSecond)
				w.start(slot)
				w.awaitSomeParts(slot)
				fail(w, slot)
				wait(25 * testElection)
				w.net.HealAll()
				w.throttle(slowLinkBytesPerSecond)
				w.untilGrant(3 * rushTransfer)
				w.untilCaughtUp(slot, 2*rushTransfer)
			})
		})
	}
}

// A limit of a few hundred kilobytes would take a dozen round trips for this rush.
func TestADistantMemberCatchesUpInOneRequest(t *testing.T) {
	t.Parallel()
	const roundTrip = 70 * time.Millisecond
	inSlowWorld(t, 3, func(w slowWorld) {
		slot := w.missRush()
		w.setRoundTripOf(slot, roundTrip)
		w.start(slot)
		before := len(w.acked) - rushRecords
		w.within(5*time.Second, "the first records", func() bool { return w.records(slot) > before })
		if took := w.untilCaughtUp(slot, 5*time.Second); took >= roundTrip {
			w.t.Errorf("the rest of the rush took %v more", took)
		}
	})
}

func TestTheLimitFollowsTheLink(t *testing.T) {
	const timeout = 2 * time.Second
	p := partSizes{timeout: timeout}
	want := func(limit int, after string) {
		t.Helper()
		if got := p.limit("a"); got != limit {
			t.Errorf("after %s the limit is %d, want %d", after, got, limit)
		}
	}
	p.failed("a", time.Millisecond)
	p.failed("b", timeout)
	want(math.MaxInt, "a refused connection, and another member's timeout")
	p.failed("a", timeout)
	want(leastPartBytes, "a timeout")
	p.arrived("a", leastPartBytes, timeout*9/10)
	want(leastPartBytes, "a slow part")
	p.arrived("a", leastPartBytes, timeout/4)
	want(2*leastPartBytes, "a quarter of the timeout")
	p.arrived("a", 2*leastPartBytes, 0)
	want(2*partGrowth*leastPartBytes, "a fast part")
}

func TestPartsAddUpToTheirRequest(t *testing.T) {
	const prev, commit = 10, 13
	whole := &raft.AppendEntriesRequest{Term: 9, PrevLogEntry: prev, PrevLogTerm: 1, LeaderCommitIndex: commit}
	for i, size := range []int{5, 0, 30, 5, 5, 1} {
		whole.Entries = append(whole.Entries, &raft.Log{Index: uint64(prev + 1 + i), Term: uint64(2 + i), Data: make([]byte, size)})
	}
	for limit := range dataBytes(whole.Entries) + 1 {
		var sent []*raft.Log
		last := &raft.Log{Index: prev, Term: 1}
		for rest := whole; rest != nil; {
			var part *raft.AppendEntriesRequest
			part, rest = split(rest, limit)
			follows := part.PrevLogEntry == last.Index && part.PrevLogTerm == last.Term && part.Term == whole.Term
			fits := len(part.Entries) == 1 || dataBytes(part.Entries) <= limit
			if !follows || !fits || part.LeaderCommitIndex != min(commit, lastIndexOf(part)) {
				t.Fatalf("limit %d: after entry %d comes %+v", limit, last.Index, part)
			}
			sent = append(sent, part.Entries...)
			last = sent[len(sent)-1]
		}
		if !slices.Equal(sent, whole.Entries) {
			t.Errorf("limit %d: the parts have %d entries, want the request's %d", limit, len(sent), len(whole.Entries))
		}
	}
}
