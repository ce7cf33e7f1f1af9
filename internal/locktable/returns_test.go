package locktable

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	testReturnWindow = time.Second
	oldPlace         = uint64((24*time.Hour - time.Minute) / time.Microsecond) // given by the previous leader
)

// newSuccessor returns a table at the start of its epoch, in which crowdKey is free.
func newSuccessor(t *testing.T, grace time.Duration) *crowdTable {
	c := &crowdTable{t: t, replies: map[Kind][]Reply{}}
	c.Table = New(Limits{
		MaxKeys: 99, MaxWaiters: 9, MaxTotalWaiters: 9, MaxResumableWaiters: crowdSize, MaxRecords: 8, MaxEntries: 256,
		ReturnWindow: testReturnWindow,
	}, 1, c)
	c.SetWallClock(0, 24*time.Hour)
	c.Commit(0, c.Begin(0, Proposer{Stint: 1}, StartTerms{Grace: grace}))
	return c
}

// resume presents the position of an owner. Lower owners are older.
func (c *crowdTable) resume(now time.Duration, session, owner int) {
	a := crowdAcquire(session, owner, time.Hour)
	a.Place = oldPlace + uint64(owner)
	c.Acquire(now, a)
}

// serve releases every grant as soon as it is made, and returns the owners in the order of their grants.
func (c *crowdTable) serve(now time.Duration) (owners []int) {
	for c.settle(now); len(c.replies[Granted]) > 0; c.settle(now) {
		g := c.replies[Granted][0]
		c.replies[Granted] = c.replies[Granted][1:]
		owners = append(owners, int(g.ID))
		c.Release(now, &Release{Session: g.Session, Token: g.Token, Keys: KeySet(crowdKey)})
	}
	return owners
}

func TestResumedAcquiresAreServedInOrder(t *testing.T) {
	const sessions, each = 20, 5
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		c := newSuccessor(t, 0)
		var now time.Duration
		var served []int
		for _, session := range r.Perm(sessions) {
			now += time.Duration(r.Int64N(int64(returnQuiet)))
			served = append(served, c.serve(now)...)
			for i := range each {
				c.resume(now, session, 1+session+i*sessions)
			}
		}
		served = append(served, c.serve(now+returnQuiet+sessions*returnQuietAdded)...)
		if len(served) != sessions*each || !slices.IsSorted(served) {
			t.Fatalf("seed %d: served %v, want owners 1 to %d in order", seed, served, sessions*each)
		}
	}
}

func TestOneSessionCannotProlongTheHold(t *testing.T) {
	c := newSuccessor(t, 0)
	c.resume(0, 1, 1)
	c.resume(returnQuiet, 1, 2)
	if got := c.serve(returnQuiet + returnQuietAdded); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("served %v, want [1 2]", got)
	}
}

func TestTheHoldEndsWithItsWindow(t *testing.T) {
	c := newSuccessor(t, 0)
	owners := 0
	for now := time.Duration(0); now < testReturnWindow; now += returnQuiet {
		owners++
		c.resume(now, owners, owners)
		if len(c.serve(now)) > 0 {
			t.Fatalf("granted at %v, while sessions were returning", now)
		}
	}
	if got := c.serve(testReturnWindow); len(got) != owners {
		t.Fatalf("served %d at the end of the window, want %d", len(got), owners)
	}
	c.resume(testReturnWindow, owners+1, owners+1)
	if len(c.serve(testReturnWindow)) != 1 {
		t.Error("an acquire was held back after the window")
	}
}

func TestTheHoldDelaysOnlyKeysWithResumedAcquires(t *testing.T) {
	c := newSuccessor(t, 0)
	c.resume(0, 1, 1)
	c.Acquire(0, crowdAcquire(2, 2, time.Hour))
	other := crowdAcquire(2, 3, time.Hour)
	other.Keys = KeySet("\x05other")
	c.Acquire(0, other)
	if got := c.serve(0); !slices.Equal(got, []int{3}) {
		t.Fatalf("served %v during the hold, want [3]", got)
	}
	if got := c.serve(returnQuiet + returnQuietAdded); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("served %v after the hold, want [1 2]", got)
	}
}

func TestTheHoldAndAGracePeriodEndInEitherOrder(t *testing.T) {
	const hold = returnQuiet + returnQuietAdded
	for _, grace := range []time.Duration{hold / 2, hold, 2 * hold} {
		c := newSuccessor(t, grace)
		c.resume(0, 1, 1)
		if got := append(c.serve(min(grace, hold)-1), c.serve(max(grace, hold)-1)...); len(got) > 0 {
			t.Errorf("grace period of %v: served %v early", grace, got)
		}
		if got := c.serve(max(grace, hold)); !slices.Equal(got, []int{1}) {
			t.Errorf("grace period of %v: served %v, want [1]", grace, got)
		}
	}
}
