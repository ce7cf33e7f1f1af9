package raftglue

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var (
	virtualHours = flag.Float64("virtual-hours", 0.05, "virtual time of TestFaultsInVirtualTime")
	virtualCalm  = flag.Duration("virtual-calm", 0, "longest time without a fault between two of TestFaultsInVirtualTime")
	virtualElect = flag.Duration("virtual-election", testElection, "election timeout in TestFaultsInVirtualTime")
)

// TestFaultsInVirtualTime lives through partitions, isolations and restarts, drawn from a seed, with a few proposers at
// work all the time, and checks that what was acknowledged stays, and that after each fault the cluster works again.
func TestFaultsInVirtualTime(t *testing.T) {
	t.Parallel()
	seed := seeds.For(t)
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T) { faults(t, size, rand.New(rand.NewPCG(seed, uint64(size)))) })
		})
	}
}

func faults(t *testing.T, size int, rnd *rand.Rand) {
	w := newWorld(t, size)
	unit := *virtualElect / 200 // a millisecond where elections take 200
	w.edit = func(_ int, c *Config) { c.Election = *virtualElect }
	w.startAll()
	defer w.stopAll()
	w.form()
	w.within(3000*unit, "all ready", w.allReady)
	length := time.Duration(*virtualHours * float64(time.Hour) / 2) // two sizes
	if !slow.Enabled() {
		length /= 3
	}
	rounds := 0
	for start := time.Now(); time.Since(start) < length; rounds++ {
		kind := rnd.IntN(6)
		what := w.fault(kind, rnd)
		for end := time.Now().Add(time.Duration(rnd.IntN(3000)) * unit); time.Now().Before(end); {
			w.commit(300 * unit)
			wait(time.Duration(rnd.IntN(50)) * unit)
		}
		w.net.HealAll()
		for slot := range w.procs {
			if w.procs[slot] == nil {
				w.start(slot)
			}
		}
		w.mustCommit(5000 * unit)
		w.within(15000*unit, fmt.Sprintf("round %d: healed after %s", rounds, what), w.allReady)
		w.check()
		if *virtualCalm > 0 {
			wait(time.Duration(rnd.Int64N(int64(*virtualCalm))))
		}
	}
	t.Logf("%d faults, %d records", rounds, len(w.acked))
}

func (w *world) fault(kind int, rnd *rand.Rand) string {
	size := len(w.procs)
	at := rnd.IntN(size)
	if l := w.leader(); l != nil && rnd.IntN(2) == 0 {
		at = l.slotNow()
	}
	next := func(i int) int { return (at + i) % size }
	switch kind {
	case 0:
		w.kill(at)
		return fmt.Sprintf("kill %d", at)
	case 1:
		w.isolate(at)
		return fmt.Sprintf("isolate %d", at)
	case 2: // one way
		for other := range size {
			if other != at {
				w.net.Cut(hostOf(at), hostOf(other))
			}
		}
		return fmt.Sprintf("nothing leaves %d", at)
	case 3: // the majority and the rest; one that sees both is next(0)
		for i := 1; i <= size/2; i++ {
			for j := size/2 + 1; j < size; j++ {
				w.net.Cut(hostOf(next(i)), hostOf(next(j)))
				w.net.Cut(hostOf(next(j)), hostOf(next(i)))
			}
		}
		return fmt.Sprintf("bridge at %d", at)
	case 4: // a ring: each sees its two neighbours
		for i := range size {
			for j := range size {
				if d := (i - j + size) % size; d != 1 && d != size-1 && i != j {
					w.net.Cut(hostOf(i), hostOf(j))
				}
			}
		}
		if size == 3 {
			w.net.Cut(hostOf(at), hostOf(next(1)))
		}
		return "ring"
	}
	// The amnesia scenario: lag, isolate the leader, restart.
	lag := next(1)
	w.isolate(lag)
	w.commit(300 * time.Millisecond)
	if size == 5 && rnd.IntN(2) == 0 {
		w.kill(next(2))
	} else if w.procs[at] != nil {
		w.isolate(at)
		w.kill(next(2))
		w.net.Set(hostOf(lag), hostOf(next(2)), false)
		w.net.Set(hostOf(next(2)), hostOf(lag), false)
		w.start(next(2))
	}
	return fmt.Sprintf("lag %d, isolate %d, restart %d", lag, at, next(2))
}
