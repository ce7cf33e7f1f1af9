package locktable_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// costs is the processor time that f takes: others may have the processor meanwhile.
func costs(t *testing.T, f func()) time.Duration {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	now := func() time.Duration {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts); err != nil {
			t.Fatal(err)
		}
		return time.Duration(ts.Nano())
	}
	from := now()
	f()
	return now() - from
}

// One read on wire 0.1 may bring 3,300 acquires for different keys. A batch behind several times as many holds the table no longer
// than a batch may: if each looked through all the lines, it would take 8 ms.
func TestManyLinesOfOneSession(t *testing.T) {
	a := newAlone(large)
	keys := names(16_384)
	for _, k := range keys {
		a.take(lease(session(0, 1, 1), k, 0))
	}
	acq := lease(session(0, 0, 1), nil, locktable.Forever)
	acq.Flags = locktable.ByKey | locktable.InOrder
	batch := func(keys []locktable.KeySet) {
		for _, k := range keys {
			acq.Keys = k
			a.take(acq)
		}
	}
	var took []time.Duration
	for part := range slices.Chunk(keys, 256) {
		took = append(took, costs(t, func() { batch(part) }))
	}
	if late := slices.Min(took[48:]); late > callBound {
		t.Errorf("a batch behind 12,288 lines takes %v, want %v at most: %v", late, callBound, took)
	}
}

// Leases that have ended meanwhile, and grants that nobody has read, hold the table no longer than a batch may at a time. If each looked at
// all keys that the others have touched, 16,384 would take half a second.
func TestManyEndsAtOnce(t *testing.T) {
	slow.Test(t)
	keys := names(16_384)
	for name, undelivered := range map[string]bool{"leases": false, "undelivered grants": true} {
		var longest []time.Duration
		for range 3 {
			a, now := newAlone(large), time.Duration(0)
			commit := func() {
				for r := a.Table.Propose(now); r != nil; r = a.Table.Propose(now) {
					a.Table.Commit(now, r)
				}
			}
			for i, k := range keys {
				acq := lease(session(0, 0, 1), k, 0)
				now, acq.Lease = time.Duration(i)*4*time.Microsecond, time.Second
				a.Acquire(now, acq)
				commit()
			}
			var took []time.Duration
			if undelivered {
				for first, part := range slices.Collect(slices.Chunk(keys, 256)) {
					took = append(took, costs(t, func() {
						for i, k := range part {
							a.Undelivered(now, session(0, 0, 1), k.First(), locktable.Token(first*256+i+1))
						}
						commit()
					}))
				}
			} else {
				now += 2 * time.Second
				for at, ok := a.Deadline(); ok && at <= now; at, ok = a.Deadline() {
					took = append(took, costs(t, func() { a.Table.Tick(now); commit() }))
				}
			}
			if held := a.Counts().Held; held != 0 {
				t.Fatalf("%s: %d keys are held after %d steps", name, held, len(took))
			}
			longest = append(longest, slices.Max(took))
		}
		if slices.Min(longest) > callBound {
			t.Errorf("%s: the longest step took %v, want %v at most", name, longest, callBound)
		}
		t.Logf("%s: the longest step took %v", name, longest)
	}
}

// meet meets all deadlines until then, and returns what the longest step takes.
func (a *alone) meet(t *testing.T, until time.Duration) (longest time.Duration) {
	for at, ok := a.Deadline(); ok && at <= until; at, ok = a.Deadline() {
		longest = max(longest, costs(t, func() { a.Tick(at); commitAll(a, at) }))
	}
	return longest
}

// Deadlines are sorted anew as they come nearer. 100,000 leases of ten minutes hold the table no longer than a batch may at a time, where
// all at once took 30 ms.
func TestManyDeadlinesComeNearer(t *testing.T) {
	slow.Test(t)
	const ends = 10 * time.Minute
	var longest []time.Duration
	for range 3 {
		a := newAlone(large)
		a.CommitsAtOnce(true)
		for _, k := range names(100_000) {
			acq := lease(session(0, 0, 1), k, 0)
			acq.Lease = ends
			a.take(acq)
		}
		longest = append(longest, a.meet(t, ends))
		if held := a.Counts().Held; held != 100_000 {
			t.Fatalf("%d leases are left before their end", held)
		}
	}
	if slices.Min(longest) > callBound {
		t.Errorf("the longest step took %v, want %v at most", longest, callBound)
	}
	t.Logf("the longest step took %v", longest)
}

// The same holds if all end in one millisecond. In one go, 65,536 waits took 8 ms, and as many leases 60 ms.
func TestManyEndsInOneMillisecond(t *testing.T) {
	slow.Test(t)
	keys := names(65_536)
	for name, wait := range map[string]time.Duration{"leases": 0, "waits": time.Second} {
		var longest []time.Duration
		for range 3 {
			a := newAlone(large)
			a.CommitsAtOnce(true)
			for i, k := range keys {
				acq := lease(session(0, 0, 1), k, wait)
				if wait == 0 {
					acq.Lease = time.Second
				} else if i >= 16 {
					acq.Keys = keys[i%16]
				}
				a.take(acq)
			}
			longest = append(longest, a.meet(t, 2*time.Second))
			if c := a.Counts(); c.Waiters > 0 || wait == 0 && c.Held > 0 {
				t.Fatalf("%s: %d keys are held and %d acquires wait after their end", name, c.Held, c.Waiters)
			}
		}
		if slices.Min(longest) > callBound {
			t.Errorf("%s: the longest step took %v, want %v at most", name, longest, callBound)
		}
		t.Logf("%s: the longest step took %v", name, longest)
	}
}

// Connections that finish while acquires of theirs are in flight, as many as may be, slow nobody down. If each command looked at all of
// them, a batch would take 9 ms.
func TestManyLeaveWhileInFlight(t *testing.T) {
	const leaving, batch = 3584, 256
	left := 0
	a := real{direct: true, Table: locktable.New(large, 1, sinkFunc(func(r *locktable.Reply) {
		if r.Kind == locktable.Left {
			left++
		}
	}))}
	a.Commit(0, a.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	keys := names(leaving)
	for i, k := range keys {
		a.Acquire(0, lease(session(0, i, 1), k, 0))
	}
	for i := range keys {
		a.Leave(0, session(0, i, 1), true)
	}
	var took []time.Duration
	for range 8 {
		took = append(took, costs(t, func() {
			for range batch {
				a.Acquire(0, lease(session(0, leaving, 1), keys[0], time.Hour))
			}
		}))
	}
	if slices.Min(took) > callBound {
		t.Errorf("a batch takes %v, want %v at most", took, callBound)
	}
	t.Logf("a batch takes %v", took)
	told := func(when string, want int) {
		t.Helper()
		if left != want {
			t.Errorf("%s %d connections were told that all is answered, want %d", when, left, want)
		}
	}
	told("with all in flight", 0)
	p, _ := a.Propose(0)
	a.Commit(0, p)
	told("after one record", large.MaxEntries)
	a.Lose(0)
	told("at the end of the stint", leaving)
}

// Joins that have waited for the end of a grace are granted a part at a time, in records that are no larger than others. In one go,
// 16,384 held the table for 30 ms.
func TestManyWakeAfterAGrace(t *testing.T) {
	slow.Test(t)
	const grace = time.Minute
	keys := names(16_384)
	waiting := func() *alone {
		a := newInGrace(grace)
		for i, k := range keys {
			acq := lease(session(0, i, 1), k, grace) // its wait ends with the grace, in which it counts as free
			acq.Flags = locktable.Idempotent | locktable.Placed
			a.take(acq)
		}
		return a
	}
	var longest []time.Duration
	for range 3 {
		a := waiting()
		longest = append(longest, a.meet(t, grace))
		if c := a.Counts(); c.Held != len(keys) {
			t.Fatalf("%d joins were granted, %d wait, %d have timed out", c.Held, c.Waiters, c.Timeouts)
		}
	}
	if slices.Min(longest) > callBound {
		t.Errorf("the longest step took %v, want %v at most", longest, callBound)
	}
	t.Logf("the longest step took %v", longest)

	a, largest := waiting(), 0
	for range keys { // nothing can be proposed meanwhile
		a.Tick(grace)
	}
	for r := a.Table.Propose(grace); r != nil; r = a.Table.Propose(grace) {
		largest = max(largest, len(r.Asks))
		a.Table.Commit(grace, r)
	}
	if held := a.Counts().Held; held != len(keys) || largest > 2*large.MaxEntries {
		t.Errorf("%d joins were granted, up to %d by one record", held, largest)
	}
}

// As many waiters as fit a key, who come back to it after a change of leader, cost 100 ms in all.
func TestReturnsInTime(t *testing.T) {
	const most = 50 * callBound
	var took []time.Duration
	for range 3 {
		took = append(took, costs(t, comeBack(t)))
	}
	if least := slices.Min(took); least > most {
		t.Errorf("%d waiters came back in %v, want %v at most", returning, took, most)
	}
	t.Logf("%d waiters came back in %v", returning, took)
}

// No part of a snapshot of as many keys as a cluster may have holds the table for long.
func TestSnapshotInParts(t *testing.T) {
	slow.Test(t)
	a := newAlone(large)
	for i := range 65_536 {
		acq := lease(session(0, 0, 1), keySet(fmt.Sprintf("%0128d", i)), 0)
		acq.Client = "a client with the longest of names"[:32]
		a.take(acq)
	}
	var parts []time.Duration // the shortest of five times
	for range 5 {
		var c *locktable.Capture
		took := []time.Duration{costs(t, func() { c = a.Capture() })}
		for done := false; !done; {
			took = append(took, costs(t, func() { done = c.Gather() }))
		}
		for i := range parts {
			took[i] = min(took[i], parts[i])
		}
		parts = took
	}
	if longest := slices.Max(parts); longest > callBound {
		t.Errorf("one of %d parts takes %v, want %v at most", len(parts), longest, callBound)
	}
	t.Logf("%d parts, %v at most; in one go %v", len(parts), slices.Max(parts), costs(t, func() { a.Snapshot(nil) }))
}
