package locktable

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	crowdKey         = "\x01k"
	crowdSize        = 3 * singlyMost
	timedFlags       = Idempotent | Placed | Timed
	crowdHolderLease = time.Hour
)

// crowdTable is a leading table in which token 1 holds crowdKey.
type crowdTable struct {
	*Table
	t       *testing.T
	replies map[Kind][]Reply
}

func newCrowdTable(t *testing.T, atOnce bool) *crowdTable {
	c := &crowdTable{t: t, replies: map[Kind][]Reply{}}
	c.Table = New(Limits{MaxKeys: 99, MaxWaiters: 9, MaxTotalWaiters: 9, MaxResumableWaiters: 2 * crowdSize, MaxRecords: 8, MaxEntries: 256}, 1, c)
	c.CommitsAtOnce(atOnce)
	c.SetWallClock(0, 24*time.Hour)
	c.Commit(0, c.Begin(0, Proposer{Stint: 1}, StartTerms{}))
	c.Acquire(0, &Acquire{Session: crowdSession(0), Keys: KeySet(crowdKey), Lease: crowdHolderLease})
	c.settle(0)
	clear(c.replies)
	return c
}

func crowdSession(n int) Session { return Session(n)<<32 | 1 }

func crowdAcquire(session, owner int, wait time.Duration) *Acquire {
	return &Acquire{Session: crowdSession(session), ID: uint64(owner), Keys: KeySet(crowdKey), Flags: timedFlags, Wait: wait, Lease: time.Hour}
}

func (c *crowdTable) Reply(r *Reply) { c.replies[r.Kind] = append(c.replies[r.Kind], *r) }

// fill queues owners 1 to crowdSize for session 1.
func (c *crowdTable) fill(wait time.Duration) {
	for i := range crowdSize {
		c.Acquire(0, crowdAcquire(1, i+1, wait))
	}
}

// bounded fails the test if step removes more than a small part of the crowd.
func (c *crowdTable) bounded(step func()) {
	c.t.Helper()
	before := c.waiting
	step()
	if before-c.waiting > 4*sweepMost {
		c.t.Fatalf("one step removed %d waiters", before-c.waiting)
	}
}

func (c *crowdTable) free(now time.Duration) {
	c.bounded(func() { c.Release(now, &Release{Session: crowdSession(0), Token: 1, Keys: KeySet(crowdKey)}) })
}

// settle ticks and commits for as long as Deadline asks for it.
func (c *crowdTable) settle(now time.Duration) {
	c.t.Helper()
	c.check()
	for at, ok := now, true; ok && at <= now; at, ok = c.Deadline() {
		c.bounded(func() { c.Tick(now) })
		for r := c.Propose(now); r != nil; r = c.Propose(now) {
			c.Commit(now, r)
		}
	}
	c.check()
}

func (c *crowdTable) check() {
	c.t.Helper()
	if err := c.Check(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *crowdTable) wantOnlyGrant(owner uint64) {
	c.t.Helper()
	if got := c.replies[Granted]; len(got) != 1 || got[0].ID != owner || got[0].Token != 2 {
		c.t.Fatalf("grants %+v, want token 2 for owner %d alone", got, owner)
	}
}

func TestDisconnectOfACrowdIsSweptInSteps(t *testing.T) {
	for _, answer := range []bool{false, true} {
		c := newCrowdTable(t, answer)
		c.fill(Forever)
		c.Acquire(0, crowdAcquire(2, crowdSize+1, Forever))
		c.bounded(func() { c.Leave(0, crowdSession(1), answer) })
		c.free(0)
		c.Acquire(0, crowdAcquire(3, 5000, Forever)) // returns before it is swept
		c.settle(0)
		c.wantOnlyGrant(5000)
		if got := c.Counts(); got.Waiters != 1 || got.ResumableWaiters != 1 {
			t.Errorf("%d waiters are left, %d in the budget; want 1", got.Waiters, got.ResumableWaiters)
		}
	}
}

// After a pause, a release or an expiry is decided before the waits that ran out meanwhile.
func TestOverdueWaitersAreNotGranted(t *testing.T) {
	for _, byRelease := range []bool{false, true} {
		const resumed = crowdHolderLease + 2*time.Minute
		c := newCrowdTable(t, byRelease)
		plain := crowdAcquire(2, 0, resumed-time.Minute)
		plain.Flags = 0
		c.Acquire(0, plain)
		c.fill(plain.Wait)
		c.Acquire(0, crowdAcquire(2, crowdSize+1, resumed+time.Millisecond))
		if byRelease {
			c.free(resumed)
		}
		c.settle(resumed)
		c.wantOnlyGrant(crowdSize + 1)
		if got := len(c.replies[TimedOut]); got != crowdSize+1 {
			t.Errorf("%d timeouts, want %d", got, crowdSize+1)
		}
	}
}

func TestCrowdIsDismissedOncePerSession(t *testing.T) {
	for _, kind := range []Kind{StopQueued, LostQueued} {
		c := newCrowdTable(t, false)
		plain := crowdAcquire(1, 0, Forever)
		plain.Flags = 0
		c.Acquire(0, plain)
		c.fill(Forever)
		c.Acquire(0, crowdAcquire(2, 7, Forever)) // a copy
		if kind == StopQueued {
			c.bounded(func() { c.Stop(0) })
		} else {
			c.Lose(0)
			c.Commit(0, c.Begin(0, Proposer{Stint: 2}, StartTerms{}))
		}
		c.free(0)
		c.settle(0)
		got := c.replies[kind]
		if len(got) != 3 || got[0].Flags != 0 || got[1].Session != crowdSession(1) || got[2].Session != crowdSession(2) {
			t.Errorf("kind %d: %d replies, want one to the plain acquire, then one per session", kind, len(got))
		}
		if n := c.Counts(); n.Grants != 1 || n.Keys != 0 || n.ResumableWaiters != 0 {
			t.Errorf("kind %d: counts %+v, want no further grant and an empty table", kind, n)
		}
	}
}

func TestPositionsInADeepIndex(t *testing.T) {
	c, random := newCrowdTable(t, true), rand.New(rand.NewPCG(1, 2))
	var queue []int // owners, whose places are in the same order
	for step := range 3 * crowdSize {
		owner := 1 + random.IntN(2*crowdSize)
		a := crowdAcquire(1, owner, Forever)
		a.Place = c.micros(0) + uint64(owner)
		at, waits := slices.BinarySearch(queue, owner)
		if waits && step%2 == 0 {
			a.Wait, a.Lease = 0, 0
			c.Acquire(0, a)
			queue = slices.Delete(queue, at, at+1)
			continue
		}
		if !waits {
			queue = slices.Insert(queue, at, owner)
		}
		clear(c.replies)
		c.Acquire(0, a)
		if int(c.replies[Queued][0].Ahead) != at {
			t.Fatalf("step %d: got %+v, want %d ahead", step, c.replies, at)
		}
	}
	c.Leave(0, crowdSession(1), false)
	c.settle(0)
}

func TestTimedGrantReportsTheWait(t *testing.T) {
	for _, atOnce := range []bool{false, true} {
		c, a := newCrowdTable(t, atOnce), crowdAcquire(1, 1, Forever)
		c.Acquire(time.Second, a)
		a.Age = 600 * time.Second
		c.Acquire(602*time.Second, a)
		c.free(702 * time.Second)
		if r := c.Propose(702 * time.Second); r != nil {
			c.Commit(705*time.Second, r) // after a failover the lease would count from the proposal
		}
		c.Acquire(800*time.Second, a)
		c.settle(800 * time.Second)
		if got := c.replies[Granted]; len(got) != 2 || got[0].Age != 699900*time.Millisecond || got[1].Age != 699*time.Second {
			t.Errorf("grants %+v, want an age of 699.9 s, then 699 s", got)
		}
	}
}

func TestTimedPlaceOutlivesTheHour(t *testing.T) {
	c := newCrowdTable(t, true)
	for i, age := range []time.Duration{0, 3 * time.Hour} {
		a := crowdAcquire(1, i+1, Forever)
		a.Age, a.Place = age, c.micros(-3*time.Hour)
		c.Acquire(0, a)
		if (c.replies[Queued][i].Place == a.Place) != (age > 0) {
			t.Errorf("age %v: place %d became %d", age, a.Place, c.replies[Queued][i].Place)
		}
	}
}

func TestRefusedAttemptOnAFreeKeyIsNotOverdue(t *testing.T) {
	c := newCrowdTable(t, false)
	c.free(0)
	c.settle(0)
	c.Acquire(0, crowdAcquire(2, 7, 0))
	r := c.Propose(0)
	c.Refuse(time.Second, r.By, r.Seq)
	c.settle(time.Second)
	c.wantOnlyGrant(7)
}
