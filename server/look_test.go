package server

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// threadTime is the processor time that this thread has had: what others take from it while it has the turn is not its fault.
func threadTime(t *testing.T) time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
		t.Fatal(err)
	}
	return time.Duration(now.Nano())
}

// mostLook is how long a look may hold the table at a time, also with a million keys and 58,000 waiters.
const mostLook = time.Millisecond

// crowdedDesk has manyKeys keys that are held, with 58,000 waiters for some of them: half of those for one key.
func crowdedDesk(t *testing.T) *desk { return crowdedDeskOf(t, manyKeys) }

func crowdedDeskOf(t *testing.T, keys int) *desk {
	slow.Test(t) // fills a table with a million keys
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16, limits: locktable.Limits{MaxKeys: 1 << 21, MaxWaiters: 1 << 16, MaxTotalWaiters: 1 << 17}})
	table, session := d.decider.table, d.decider.operators.session // whose answers nobody waits for
	acquire := func(i int) {
		key := fmt.Sprintf("sale/seat-%07d", i)
		table.Acquire(0, &locktable.Acquire{
			Session: session, ID: uint64(i), Client: "web", Keys: append([]byte{byte(len(key))}, key...), Wait: time.Hour, Lease: time.Hour,
		})
	}
	for i := range keys {
		acquire(i)
		d.decider.propose(0)
	}
	for i := range 58_000 {
		acquire(i % 2 * (i % 3000))
	}
	return d
}

// No look at a million keys holds the table for more than a millisecond.
//
// The longest of two thousand looks says little: on a machine that is shared, a loop that only multiplies for as long as a look
// takes has the same jumps to 1 ms and more. So the test has two parts. What a walk does between two rests is counted, by a clock on which
// each key takes what it took when this was written. And what the keys of one part take is measured, three times: a jump does not
// come back at the same part, but a part that is slow does.
func TestLongestLook(t *testing.T) {
	d := crowdedDesk(t)
	const perKey = 500 * time.Nanosecond
	const most = mostLook / 3 // memory that others use too is three times as slow at times
	clock, real := time.Duration(0), d.decider.now
	d.decider.now = func() time.Duration { return clock }
	seen, looks, last, longest := 0, 0, clock, time.Duration(0)
	if !(&Server{decider: d.decider}).WalkKeys(func(*locktable.KeyView) { seen++; clock += perKey }, func() bool {
		looks, longest, last = looks+1, max(longest, clock-last), clock
		return true
	}) || seen != manyKeys {
		t.Fatalf("%d keys were shown, want %d", seen, manyKeys)
	}
	if longest > most {
		t.Errorf("one of %d looks takes %v where a key takes %v, want %v at most", looks, longest, perKey, most)
	}
	d.decider.now = real

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	took := make([]time.Duration, locktable.Shards)
	for round := range 3 {
		for shard := range took {
			from := threadTime(t)
			d.decider.table.View(0, shard, func(*locktable.KeyView) {})
			if this := threadTime(t) - from; round == 0 || this < took[shard] {
				took[shard] = this
			}
		}
	}
	slices.Sort(took)
	// A look begins with a part as long as lookTime is not over.
	if slowest := took[len(took)-1]; lookTime+slowest > mostLook {
		t.Errorf("a part of the keys takes %v, and a look up to %v more: want %v at most", slowest, lookTime, mostLook)
	}
	t.Logf("%d looks by the clock of keys, %v at most; half of the parts take less than %v, the slowest %v",
		looks, longest, took[len(took)/2], took[len(took)-1])
}

func TestOnlyALongWalkWaitsForOtherScans(t *testing.T) {
	d := crowdedDeskOf(t, longWalkKeys+20_000)
	synctest.Test(t, func(t *testing.T) {
		clock := time.Duration(0)
		d.decider.now = func() time.Duration { return clock }
		s := &Server{decider: d.decider}
		began := time.Now()
		s.pacer.paidAt = began.Add(scanCredit)
		seen := 0
		show := func(*locktable.KeyView) {
			seen++
			clock += time.Microsecond
		}
		complete := s.WalkKeys(show, func() bool { return time.Since(began) == 0 })
		if complete || seen <= longWalkKeys {
			t.Errorf("a walk saw %d keys without a rest, want just over %d", seen, longWalkKeys)
		}
	})
}

// All keys are seen as they were at one moment, however long the walk takes: else the one that is looked at last would seem to be held
// the longest, and another one each time.
func TestLooksAtOneMoment(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16, limits: locktable.Limits{MaxKeys: 100, MaxWaiters: 10, MaxTotalWaiters: 10}})
	for i := range 20 {
		d.decider.table.Acquire(0, &locktable.Acquire{
			Session: d.decider.operators.session, ID: uint64(i), Client: "web", Keys: locktable.KeySet{2, 'k', byte('a' + i)}, Lease: time.Hour,
		})
		d.decider.propose(0)
	}
	clock := time.Minute
	d.decider.now = func() time.Duration { clock += 100 * time.Nanosecond; return clock }
	seen := map[time.Duration]int{}
	if !(&Server{decider: d.decider}).WalkKeys(func(v *locktable.KeyView) { seen[v.Held]++ }, nil) || len(seen) != 1 {
		t.Errorf("keys that were granted together are held for %v", seen)
	}
}

func TestListingsShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = time.Millisecond
		d := newDecider(newHost(1), locktable.Limits{}, 1)
		d.kick = func(int) {}
		var p pacer
		for _, phase := range []struct {
			name   string
			credit time.Duration
			steps  int
			last   time.Duration // of the last step, with its rest
		}{
			{"a scan begins without rests", scanCredit, 100, each},
			{"it then gets a sixth", scanCredit, 400, 6 * each},
			{"it leaves credit to quick walks", quickCredit, 1000, each},
			{"they then get a sixth", quickCredit, 500, 6 * each},
			{"a scan still advances", scanCredit, 1, longestRest + each},
		} {
			var began time.Time
			for range phase.steps {
				began = time.Now()
				p.look(d, phase.credit, func() { time.Sleep(each) })
			}
			if took := time.Since(began); took != phase.last {
				t.Errorf("%s: the last step took %v, want %v", phase.name, took, phase.last)
			}
		}
	})
}
