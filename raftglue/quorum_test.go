package raftglue

import (
	"testing"
	"time"
)

// The defaults support these, together; docs/CLUSTER.md states them.
const (
	supportedRoundTrip = 150 * time.Millisecond
	supportedSync      = 250 * time.Millisecond
)

func (w *world) allLive() bool {
	for _, m := range w.led().Status().Members {
		if !m.Live {
			return false
		}
	}
	return true
}

func TestSlowLinksAndDisksCostNoElection(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		size            int
		roundTrip, sync time.Duration
	}{
		{3, 70 * ms, 0},
		{3, 100 * ms, 0},
		{3, supportedRoundTrip, 0},
		{3, 0, supportedSync},
		{5, supportedRoundTrip, supportedSync},
	} {
		inSlowWorld(t, c.size, func(w slowWorld) {
			l := w.leadership()
			w.setRoundTrip(c.roundTrip)
			w.setSync(c.sync)
			wait(3 * time.Second)
			for range 40 {
				// A record waits for the request in flight, then for its own, and perhaps for a heartbeat.
				w.untilGrant(3*c.roundTrip + 2*c.sync + testElection/4)
				if !w.allReady() || !w.allLive() {
					w.t.Fatalf("%+v: a member is not ready, or not live\n%s", c, w.describe())
				}
			}
			w.mustLast(l)
		})
	}
}

// With a quota of 20 %, a process runs for 20 of every 100 ms. Its peers see that as links that come and go. The members
// run at the same time here, because memnet connects only while both directions are open.
func TestThrottledMembersCostNoElection(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		done := make(chan struct{})
		defer close(done)
		go func() { // ends with the test
			for phase := 0; ; phase = (phase + 1) % 5 {
				for to := range w.procs {
					for from := range w.procs {
						w.net.Set(hostOf(from), hostOf(to), phase != 0)
					}
				}
				select {
				case <-time.After(20 * time.Millisecond):
				case <-done:
					return
				}
			}
		}()
		for range 50 {
			w.untilGrant(600 * time.Millisecond)
		}
		w.mustLast(l)
	})
}

// The acknowledgments arrive in time, but the leader's sync ends when the quorum has been silent for too long.
func TestNothingCommitsUntilTheQuorumIsHeard(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		c := l.consensus.Load()
		disk := w.disks[l.slotNow()]
		disk.freeze()
		l.Propose([]byte("late"), func() {})
		wait(testElection / 2)
		for slot := range w.procs {
			w.net.Cut(hostOf(slot), hostOf(l.slotNow()))
		}
		wait(testElection / 4)
		c.heard.majority.Store(int64(time.Since(c.heard.base) - 2*testElection))
		disk.thaw()
		heard := make(chan bool, 1)
		go func() { heard <- l.AwaitMajority(w.t.Context()) }() // ends when the links are healed
		wait(testElection / 4)
		if l.reg.endsWith("late") || len(heard) > 0 {
			w.t.Error("the record was applied, or the wait ended, without a quorum")
		}
		w.net.HealAll()
		w.within(testElection/4, "it is applied", func() bool { return l.reg.endsWith("late") })
		if !<-heard {
			w.t.Error("the wait for the quorum has failed")
		}
		w.mustLast(l)
	})
}

func TestTheWaitForAQuorumEndsWithTheLeadership(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.led()
		w.isolate(l.slotNow())
		w.within(2*testElection, "no quorum is heard", func() bool { return !l.HeardMajority() })
		began := time.Now()
		if l.AwaitMajority(w.t.Context()) || l.Leads() || time.Since(began) > testElection {
			w.t.Errorf("after %v: leads %v", time.Since(began), l.Leads())
		}
	})
}

// raiseRoundTrip slows the links down in steps that are too small for Raft to notice.
func raiseRoundTrip(to time.Duration, set func(time.Duration)) {
	for d := to / 20; d <= to; d += to / 20 {
		set(d)
		wait(testElection / 4)
	}
}

func TestAClusterThatCannotGrantIsNotReady(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{testElection + testElection/20, 3 * testElection / 2, 3 * testElection} {
		inSlowWorld(t, 3, func(w slowWorld) {
			raiseRoundTrip(roundTrip, w.setRoundTrip)
			wait(3 * time.Second)
			for range 400 {
				for slot, p := range w.procs {
					if serving, _ := p.Serving(); serving || w.ready(slot) || p.HeardMajority() {
						w.t.Fatalf("at a round trip of %v, slot %d is ready or may grant\n%s", roundTrip, slot, w.describe())
					}
				}
				wait(50 * time.Millisecond)
			}
			w.setRoundTrip(0)
			w.untilGrant(2<<maxDoublings*testElection + time.Second)
			w.within(5*time.Second, "all ready", w.allReady)
		})
	}
}

func TestALeaderWithSlowLinksIsReplaced(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		old := w.led()
		raiseRoundTrip(testElection+testElection/20, func(d time.Duration) { w.setRoundTripOf(old.slotNow(), d) })
		w.within(2*time.Second, "it leads no longer", func() bool { return !old.Leads() })
		w.untilGrant(10 * time.Second)
	})
}

func TestAMemberWithoutADirectoryRejoinsOverSlowLinks(t *testing.T) {
	t.Parallel()
	for election, roundTrip := range map[time.Duration]time.Duration{testElection: supportedRoundTrip, 600 * time.Millisecond: 400 * time.Millisecond} {
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.edit = func(_ int, c *Config) { c.Election = election }
			defer w.stopAll()
			w.startAll()
			w.form()
			w.within(20*election, "all ready", w.allReady)
			w.setRoundTrip(roundTrip)
			slot := (w.led().slotNow() + 1) % 3
			w.kill(slot)
			w.start(slot)
			w.within(100*election, "all ready again", w.allReady)
		})
	}
}
