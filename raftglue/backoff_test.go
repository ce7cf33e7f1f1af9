package raftglue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// failOver kills the leader, and returns how long it takes until the next grant. It then restarts that member.
func (w slowWorld) failOver() time.Duration {
	w.t.Helper()
	old := w.led()
	slot := old.slotNow()
	w.procs[slot] = nil
	old.host.Crash()
	old.isolate()
	gap := w.untilGrant(time.Minute)
	old.kill(w.t)
	w.start(slot)
	w.within(time.Minute, "all ready", w.allReady)
	return gap
}

// Raft draws its timeouts at random, and has no seed. The limits are therefore on the median, with room to spare.
// The short form makes one failover per case, and checks only that the cluster grants again and becomes ready.
func TestFailoverOnSlowDisksAndLinks(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		size                    int
		roundTrip, sync, median time.Duration
	}{
		{3, 0, 0, 700 * ms},
		{3, 0, 100 * ms, 4500 * ms},
		{5, 0, 100 * ms, 9000 * ms},
		{3, 100 * ms, 0, 2500 * ms},
		{3, supportedRoundTrip, 0, 4000 * ms},
		{3, supportedRoundTrip, supportedSync, 20000 * ms},
	} {
		t.Run(fmt.Sprintf("%d members, round trip %v, sync %v", c.size, c.roundTrip, c.sync), func(t *testing.T) {
			inSlowWorld(t, c.size, func(w slowWorld) {
				w.setRoundTrip(c.roundTrip)
				w.setSync(c.sync)
				if testing.Short() {
					w.untilGrant(time.Minute)
					w.failOver()
					return
				}
				gaps := make([]time.Duration, 9)
				for i := range gaps {
					w.untilGrant(time.Minute)
					gaps[i] = w.failOver().Round(10 * ms)
				}
				slices.Sort(gaps)
				w.t.Log(gaps)
				if gaps[len(gaps)/2] > c.median {
					w.t.Errorf("the median exceeds %v", c.median)
				}
			})
		})
	}
}

func (p *process) electionTimeout() time.Duration {
	return p.consensus.Load().raft.ReloadableConfig().ElectionTimeout
}

func (w *world) noneBacksOff() bool {
	return !slices.ContainsFunc(w.procs, func(p *process) bool { return p.electionTimeout() != testElection })
}

func TestFailoverAfterTheDisksOfAnIdleClusterSlowDown(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		wait(time.Second)
		w.setSync(supportedSync)
		w.failOver()
		w.setSync(0)
		for range 3 {
			w.untilGrant(time.Second)
		}
		w.within(2*time.Second, "the timeouts are restored", w.noneBacksOff)
	})
}

func TestAMemberWithoutAQuorumDoesNotBackOff(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		wait(time.Second)
		for slot := range w.procs {
			w.isolate(slot)
		}
		wait(10 * time.Second)
		for slot, p := range w.procs {
			if p.consensus.Load().raft.State() != raft.Candidate || p.electionTimeout() != testElection {
				w.t.Errorf("slot %d is a %s with a timeout of %v", slot, p.Status().Role, p.electionTimeout())
			}
		}
	})
}

func TestElectionPace(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		var p electionPace
		want := func(why string, timeout time.Duration) {
			t.Helper()
			if got := p.timeout(testElection); got != timeout {
				t.Errorf("%s: %v, want %v", why, got, timeout)
			}
		}
		for _, factor := range []time.Duration{2, 4, 8, 16, 16} {
			p.backOff()
			want("another term", factor*testElection)
		}
		p.reset()
		write := func(took time.Duration) { p.noteWrite(time.Now().Add(-took), 1) }
		write(20 * time.Millisecond)
		write(5 * time.Second)
		want("a stall of a fast disk", testElection)
		write(100 * time.Millisecond)
		want("a slow disk", time.Second)
	})
}
