package raftglue

import (
	"slices"
	"testing"
	"time"
)

// The daemon's timing without ELECTION_MS.
const (
	defaultElection = 300 * time.Millisecond
	defaultLease    = 200 * time.Millisecond
	earlierElection = 200 * time.Millisecond // up to 1.15.0
)

func withDefaults(_ int, c *Config) { c.Election, c.LeaderLease = defaultElection, defaultLease }

// Timers are random, so only some rounds elect a successor before the leader's own timeout ends.
func TestTheLeaseEndsBeforeMembersWithAShorterTimeoutElect(t *testing.T) {
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(slot int, c *Config) {
			c.Election = earlierElection
			if slot == 0 {
				withDefaults(slot, c)
			}
		}
		defer w.stopAll()
		w.serve()
		old := w.procs[0]
		replaced := func() bool { return slices.ContainsFunc(w.procs[1:], (*process).Leads) }
		for early := 0; early < 5; {
			w.within(10*time.Second, "all ready", w.allReady)
			if l := w.led(); l != old {
				_ = l.transfer(l.consensus.Load()) // repeated until slot 0 leads
				wait(defaultElection)
				continue
			}
			w.isolate(0)
			cut := time.Now()
			w.within(10*time.Second, "a successor leads", replaced)
			if old.HeardMajority() {
				t.Fatalf("%v after the cut, the leader may still grant beside its successor", time.Since(cut))
			}
			if time.Since(cut) < defaultElection-defaultElection/10 {
				early++
			}
			w.within(time.Second, "it leads no longer", func() bool { return !old.Leads() })
			w.net.HealAll()
		}
	})
}

// TCP repeats a packet after 200 ms, so every connection may be silent for a little longer.
func TestOneRetransmissionCostsNoElection(t *testing.T) {
	const retransmission = 210 * time.Millisecond
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.leadership()
		w.kill((l.slotNow() + 1) % 3)
		for range 20 {
			w.isolate(l.slotNow())
			wait(retransmission)
			w.net.HealAll()
			w.untilGrant(defaultElection)
			wait(defaultElection)
		}
		w.mustLast(l)
	})
}

func TestTheDefaultsNoticeAStallAfterOneSecond(t *testing.T) {
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.led()
		w.disks[l.slotNow()].freeze()
		l.Propose([]byte("stalled"), func() {})
		w.within(1300*time.Millisecond, "the disk counts as stalled", l.DiskStalled)
		w.within(500*time.Millisecond, "it leads no longer", func() bool { return !l.Leads() })
	})
}

// docs/CLUSTER.md states these limits, and the time of a failover at both.
func TestFailoverWithDefaultsAtTheSupportedLimits(t *testing.T) {
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.leadership()
		w.setRoundTrip(supportedRoundTrip)
		w.setSync(supportedSync)
		wait(3 * time.Second)
		for range 20 {
			w.untilGrant(3*supportedRoundTrip + 2*supportedSync + defaultElection/4)
		}
		w.mustLast(l)
		if testing.Short() {
			return
		}
		gaps := make([]time.Duration, 9)
		for i := range gaps {
			w.untilGrant(time.Minute)
			gaps[i] = w.failOver()
		}
		slices.Sort(gaps)
		w.t.Log(gaps)
		if gaps[len(gaps)/2] > 20*time.Second {
			w.t.Error("the median exceeds 20 s")
		}
	})
}
