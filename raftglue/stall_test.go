package raftglue

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func mustBeStalled(t *testing.T, p *process) {
	t.Helper()
	ready, why := p.Ready()
	serving, _ := p.Serving()
	if ready || serving || !p.DiskStalled() || !strings.Contains(why, "data directory") {
		t.Errorf("slot %d: ready %v (%q), serving %v, stalled %v", p.slotNow(), ready, why, serving, p.DiskStalled())
	}
}

// freezeAllFor proposes a record to frozen disks, and checks that it commits as soon as they thaw.
func (w slowWorld) freezeAllFor(d time.Duration) {
	w.t.Helper()
	l := w.leadership()
	w.freezeAll()
	l.Propose(fmt.Appendf(nil, "frozen at %v", time.Now()), func() { w.t.Error("the record was refused") })
	wait(d)
	for _, p := range w.procs {
		mustBeStalled(w.t, p)
	}
	w.thawAll()
	w.untilGrant(testElection)
	w.mustLast(l)
}

func TestAllDisksFreeze(t *testing.T) {
	t.Parallel()
	for name, stalls := range map[string][]time.Duration{
		"for 5 s":       {5 * time.Second},
		"twice for 2 s": {2 * time.Second, 2 * time.Second},
		"for a minute":  {time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			inSlowWorld(t, 3, func(w slowWorld) {
				for _, stall := range stalls {
					w.freezeAllFor(stall)
					w.within(2*time.Second, "all ready", w.allReady)
				}
			})
		})
	}
}

// The leader's disk freezes first and thaws last, so the followers have nothing to write, and resume before it.
func TestDisksFreezeOneAfterAnother(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		for stall := 1300 * time.Millisecond; stall < 4*time.Second; stall += 450 * time.Millisecond {
			l := w.leadership()
			w.disks[l.slotNow()].freeze()
			l.Propose([]byte(stall.String()), func() {})
			wait(50 * time.Millisecond)
			followers := []*slowDisk{w.disks[(l.slotNow()+1)%3], w.disks[(l.slotNow()+2)%3]}
			for _, d := range followers {
				d.freeze()
			}
			wait(stall)
			for _, d := range followers {
				d.thaw()
			}
			wait(testElection / 2)
			w.thawAll()
			w.untilGrant(testElection)
			wait(time.Second)
			w.mustLast(l)
		}
	})
}

func TestAStalledLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		inSlowWorld(t, size, func(w slowWorld) {
			old := w.led()
			w.disks[old.slotNow()].freeze()
			w.untilGrant(3 * time.Second)
			mustBeStalled(w.t, old)
			if old.reg.now().Leading {
				w.t.Error("the stalled member still tells its clients that it leads")
			}
			successor := w.leadership()
			wait(10 * time.Second)
			w.thawAll()
			w.within(3*time.Second, "all ready", w.allReady)
			w.untilGrant(testElection)
			w.mustLast(successor)
		})
	}
}

func TestAStalledLeaderIsReplacedOnceTheOthersResume(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		old := w.leadership()
		w.freezeAll()
		old.Propose([]byte("frozen"), func() {})
		wait(5 * time.Second)
		w.disks[(old.slotNow()+1)%3].thaw()
		wait(5 * time.Second)
		w.mustLast(old)
		w.disks[(old.slotNow()+2)%3].thaw()
		w.untilGrant(2 * time.Second)
	})
}

// Raft's main loop writes a configuration itself, and cannot step down while it does.
func TestALeaderThatStallsInAMembershipChangeReleasesItsClients(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		old := w.led()
		w.disks[old.slotNow()].freeze()
		old.consensus.Load().raft.AddVoter(old.raftID(), serverAddress(old.self()), 0, 0)
		w.within(2*time.Second, "it leads no longer", func() bool { return !old.reg.now().Leading })
		w.untilGrant(2 * time.Second)
		w.thawAll()
		w.within(5*time.Second, "all ready", w.allReady)
	})
}

func TestAStalledFollowerCatchesUpAtOnce(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		slot := (l.slotNow() + 1) % 3
		w.disks[slot].freeze()
		for range 90 { // long enough for Raft to back off for 10 s
			w.untilGrant(testElection)
			wait(time.Second)
		}
		mustBeStalled(w.t, w.procs[slot])
		w.thawAll()
		w.within(testElection, "caught up", func() bool { return len(w.procs[slot].reg.all()) == len(l.reg.all()) })
		w.within(2*time.Second, "all ready", w.allReady)
		w.mustLast(l)
	})
}

// A backup that freezes one disk at a time begins with the leader's, which then cannot store its successor's term.
func TestAStalledFormerLeaderCatchesUpAtOnce(t *testing.T) {
	t.Parallel()
	for _, stall := range []time.Duration{40 * time.Second, 45 * time.Second} {
		inSlowWorld(t, 3, func(w slowWorld) {
			old := w.led().slotNow()
			w.disks[old].freeze()
			w.untilGrant(3 * time.Second)
			l := w.leadership()
			wait(stall)
			w.thawAll()
			w.disks[3-old-l.slotNow()].freeze()
			w.untilGrant(2 * testElection)
			w.thawAll()
			w.within(2*time.Second, "all ready", w.allReady)
			w.mustLast(l)
		})
	}
}

var stallSeeds = flag.Uint64("stall-seeds", 2, "seeds of TestRandomStalls")

// Whichever disks have stalled before, and for however long, a quorum of working disks soon commits.
func TestRandomStalls(t *testing.T) {
	t.Parallel()
	seeds, stalls := *stallSeeds, 4
	if !slow.Enabled() {
		seeds, stalls = 1, 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			size := 3 + 2*int(seed%2)
			inSlowWorld(t, size, func(w slowWorld) {
				for range stalls {
					frozen := random.Perm(size)[:random.IntN(size+1)]
					for _, slot := range frozen {
						w.disks[slot].freeze()
					}
					if size-len(frozen) >= majority(size) {
						w.untilGrant(5 * time.Second)
					} else if l := w.leader(); l != nil {
						l.Propose(fmt.Appendf(nil, "frozen at %v", time.Now()), func() {})
					}
					if l := w.leader(); l != nil && random.IntN(3) == 0 {
						l.resign(l.consensus.Load(), l.Status().Term, "a failover")
					}
					wait(time.Duration(random.Int64N(int64(40 * time.Second))))
					w.thawAll()
					wait(time.Duration(random.Int64N(int64(time.Second))))
				}
				w.within(5*time.Second, "all ready", w.allReady)
			})
		})
	}
}

func TestAStalledMemberCanBeRemoved(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		old := w.led()
		w.disks[old.slotNow()].freeze()
		w.untilGrant(3 * time.Second)
		wait(10 * time.Second)
		if r := w.led().answer(&peers.Question{Op: peers.OpRemove, Slot: old.slotNow(), Inc: old.inc}); r.Error != "" {
			t.Errorf("the removal failed: %s", r.Error)
		}
		w.untilGrant(time.Second)
	})
}

func TestAStalledMemberDoesNotCountTowardTheQuorumOfARemoval(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.led()
		stalled, healthy := (l.slotNow()+1)%3, (l.slotNow()+2)%3
		w.disks[stalled].freeze()
		w.untilGrant(time.Second)
		wait(3 * time.Second)
		if r := l.answer(&peers.Question{Op: peers.OpRemove, Slot: healthy, Inc: w.procs[healthy].inc}); r.Error == "" {
			t.Error("the only other member that can write was removed")
		}
		w.untilGrant(time.Second)
	})
}

func TestALongStallDoesNotFillThePeerPort(t *testing.T) {
	t.Parallel()
	slow.Test(t) // takes ten minutes of virtual time
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		stalled := w.procs[(l.slotNow()+1)%3]
		w.disks[stalled.slotNow()].freeze()
		w.untilGrant(time.Second)
		wait(10 * time.Minute)
		if _, err := l.ask(stalled.peerAddress, stalled.inc, &peers.Question{Op: peers.OpHello}, time.Second); err != nil {
			t.Errorf("the stalled member does not respond: %v", err)
		}
		w.thawAll()
		w.within(2*time.Second, "all ready", w.allReady)
		w.mustLast(l)
	})
}

func TestAFollowerOfAStalledLeaderDoesNotServe(t *testing.T) {
	t.Parallel()
	inSlowWorld(t, 3, func(w slowWorld) {
		l := w.leadership()
		healthy := w.procs[(l.slotNow()+2)%3]
		w.disks[l.slotNow()].freeze()
		w.disks[(l.slotNow()+1)%3].freeze()
		l.Propose([]byte("frozen"), func() { t.Error("the record was refused") })
		w.within(3*time.Second, "the healthy member does not serve", func() bool {
			serving, _ := healthy.Serving()
			return !serving
		})
		w.thawAll()
		w.within(2*time.Second, "all ready", w.allReady)
		w.mustLast(l)
	})
}

func TestLeadershipIsNotTransferredToAStalledMember(t *testing.T) {
	t.Parallel()
	for _, offsets := range [][]int{{1}, {2}, {1, 2}} {
		inSlowWorld(t, 3, func(w slowWorld) {
			l := w.leadership()
			for _, offset := range offsets {
				w.disks[(l.slotNow()+offset)%3].freeze()
			}
			l.Propose([]byte("frozen"), func() { t.Error("the record was refused") })
			wait(5 * time.Second)
			err := l.handOver(l.consensus.Load())
			if hasSuccessor := len(offsets) == 1; (err == nil) != hasSuccessor {
				t.Errorf("with %d stalled followers, the transfer returned %v", len(offsets), err)
			}
			w.thawAll()
			w.untilGrant(2 * time.Second)
		})
	}
}
