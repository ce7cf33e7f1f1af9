package locktable

import (
	"slices"
	"testing"
	"time"
)

// In these tests, the waits of a crowd end at waitOver, and the key is released at released, before the next Tick.
const (
	waitOver = time.Second
	released = 2 * time.Second
)

// newOverdueTable returns a table whose key has been granted to owner 100, past owners 1 to 3, who have no reply yet.
func newOverdueTable(t *testing.T) *crowdTable {
	c := newCrowdTable(t, true)
	for owner := 1; owner <= 3; owner++ {
		c.Acquire(0, crowdAcquire(1, owner, waitOver))
	}
	c.Acquire(0, crowdAcquire(2, 100, Forever))
	c.free(released)
	c.wantOnlyGrant(100)
	c.check()
	return c
}

// handOff releases the last grant, and returns the owner of the next, or 0.
func (c *crowdTable) handOff() uint64 {
	token := c.replies[Granted][0].Token
	delete(c.replies, Granted)
	c.Release(released, &Release{Session: crowdSession(0), Token: token, Keys: KeySet(crowdKey)})
	c.check()
	if len(c.replies[Granted]) == 0 {
		return 0
	}
	return c.replies[Granted][0].ID
}

func TestFreeKeyDoesNotWaitForTheRepliesToOverdueWaiters(t *testing.T) {
	for _, atOnce := range []bool{false, true} {
		c := newCrowdTable(t, atOnce)
		c.fill(waitOver)
		c.Acquire(0, crowdAcquire(2, crowdSize+1, Forever))
		c.free(released)
		for ticks := 0; len(c.replies[Granted]) == 0 && ticks < crowdSize; ticks++ {
			c.Tick(released)
			if r := c.Propose(released); r != nil {
				c.Commit(released, r)
			}
		}
		c.wantOnlyGrant(crowdSize + 1)
		if n, most := len(c.replies[TimedOut]), crowdSize/16; n > most {
			t.Errorf("the grant waited for %d timeouts, want at most %d", n, most)
		}
		c.settle(released)
		if n := len(c.replies[TimedOut]); n != crowdSize {
			t.Errorf("%d timeouts, want %d", n, crowdSize)
		}
	}
}

// The replies to one connection can share a write only if they follow each other.
func TestFreedKeysKeepTimeoutsInTheOrderOfArrival(t *testing.T) {
	const sessions = 100
	c := newCrowdTable(t, true)
	keys := []KeySet{KeySet("\x01a"), KeySet("\x01b"), KeySet("\x01c")}
	for _, key := range keys {
		c.Acquire(0, &Acquire{Session: crowdSession(0), Keys: key, Lease: crowdHolderLease})
	}
	for owner := range sessions * len(keys) {
		a := crowdAcquire(1+owner/len(keys), 1+owner, waitOver)
		a.Keys = keys[owner%len(keys)]
		c.Acquire(0, a)
	}
	for i, key := range keys {
		c.Release(released, &Release{Session: crowdSession(0), Token: c.replies[Granted][i].Token, Keys: key})
	}
	c.settle(released)
	runs := slices.CompactFunc(c.replies[TimedOut], func(a, b Reply) bool { return a.Session == b.Session })
	if len(runs) != sessions {
		t.Errorf("the timeouts of %d sessions came in %d runs", sessions, len(runs))
	}
}

func TestSkippedWaitersDoNotKeepANewcomerFromAFreeKey(t *testing.T) {
	c := newOverdueTable(t)
	if owner := c.handOff(); owner != 0 {
		t.Fatalf("the overdue owner %d was granted", owner)
	}
	c.Acquire(released, crowdAcquire(3, 200, 0))
	c.settle(released)
	if got := c.replies[Granted]; len(got) != 1 || got[0].ID != 200 || len(c.replies[TimedOut]) != 3 {
		t.Errorf("replies %+v, want a grant to owner 200, and three timeouts", c.replies)
	}
}

func TestWaiterThatReturnsAmongSkippedOnesIsNotSkipped(t *testing.T) {
	c := newOverdueTable(t)
	c.Acquire(released, crowdAcquire(3, 200, Forever))
	returning := crowdAcquire(3, 300, Forever)
	returning.Place = c.replies[Queued][1].Place
	c.Acquire(released, returning)
	if first, second := c.handOff(), c.handOff(); first != 300 || second != 200 {
		t.Errorf("granted to owners %d and %d, want 300 and 200", first, second)
	}
}

func TestSkippedWaiterThatIsSentAgainKeepsItsPlace(t *testing.T) {
	held := newOverdueTable(t)
	held.Acquire(released, crowdAcquire(3, 200, Forever))
	held.Acquire(released, crowdAcquire(1, 2, Forever))
	if first, second := held.handOff(), held.handOff(); first != 2 || second != 200 {
		t.Errorf("granted to owners %d and %d, want 2 and 200", first, second)
	}

	free := newOverdueTable(t)
	free.handOff()
	free.Acquire(released, crowdAcquire(1, 2, Forever))
	free.settle(released)
	if got := free.replies[Granted]; len(got) != 1 || got[0].ID != 2 {
		t.Errorf("grants %+v, want the free key for owner 2", got)
	}
}

// A grant that waited in line behind a timeout would reach its holder late in its lease, or never.
func TestGrantInOrderIsNotHeldBackByAnOverdueWaiter(t *testing.T) {
	c := newCrowdTable(t, true)
	for _, wait := range []time.Duration{waitOver, Forever} {
		c.Acquire(0, &Acquire{Session: crowdSession(1), Keys: KeySet(crowdKey), Flags: ByKey | InOrder, Wait: wait, Lease: time.Hour})
	}
	c.free(released)
	if r := c.Propose(released); r != nil {
		c.Commit(released, r)
	}
	if len(c.replies[TimedOut]) != 1 || len(c.replies[Granted]) != 1 {
		t.Errorf("%d grants were made and the replies are %+v, want a timeout and the grant", c.Counts().Grants-1, c.replies)
	}
}

func TestOverdueSetDoesNotBlockItsOtherKeys(t *testing.T) {
	const both = crowdKey + "\x01l"
	for _, next := range []string{both, "\x01l"} {
		c := newCrowdTable(t, true)
		overdue, live := crowdAcquire(1, 1, waitOver), crowdAcquire(2, 2, Forever)
		overdue.Keys, live.Keys = KeySet(both), KeySet(next)
		c.Acquire(0, overdue)
		c.Acquire(0, live)
		c.free(released)
		if r := c.Propose(released); r != nil {
			c.Commit(released, r)
		}
		c.check()
		c.wantOnlyGrant(2)
	}
}

// While Tick is partway through a millisecond, the waiters that are due in it do not count as overdue.
func TestSkippedSetIsNotGrantedBesideTheWaiterBehindIt(t *testing.T) {
	c := newCrowdTable(t, false)
	held := []KeySet{KeySet("\x01a"), KeySet("\x01b\x01c")}
	for _, keys := range held {
		c.Acquire(0, &Acquire{Session: crowdSession(0), Keys: keys, Lease: crowdHolderLease})
	}
	for owner := range 2 * tickMost {
		c.Acquire(0, crowdAcquire(1, 100+owner, waitOver))
	}
	skipped, behind := crowdAcquire(2, 1, waitOver), crowdAcquire(2, 2, Forever)
	skipped.Keys, behind.Keys = KeySet("\x01a\x01b"), KeySet("\x01a\x01c")
	c.Acquire(0, skipped)
	c.Acquire(0, behind)
	c.settle(waitOver - time.Millisecond)
	delete(c.replies, Granted)

	c.Release(waitOver, &Release{Session: crowdSession(0), Token: 2, Keys: held[0]})
	c.Tick(waitOver)
	c.Release(waitOver, &Release{Session: crowdSession(0), Token: 3, Keys: held[1]})
	c.settle(waitOver)
	if got := c.replies[Granted]; len(got) != 1 || got[0].ID != behind.ID {
		t.Errorf("grants %+v, want one to owner %d", got, behind.ID)
	}
}
