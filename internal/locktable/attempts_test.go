package locktable_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Where nothing can be in flight, a release that names nothing is answered at once, and holds up nothing behind it: an attempt
// without queueing that is read together with it and with the release behind both is over when it is decided.
func TestReleasesOfNothingHoldUpNothing(t *testing.T) {
	mine, other := session(0, 0, 1), session(0, 1, 1)
	for name, nothing := range map[string]locktable.Release{
		"a token to come":          {Session: mine, Token: 99, Keys: keySet("free")},
		"by key, free":             {Session: mine, Flags: locktable.ByKey, Keys: keySet("free")},
		"by key, of another wire":  {Session: mine, Flags: locktable.ByKey, Keys: keySet("k")},
		"by key, of somebody else": {Session: mine, Flags: locktable.ByKey, Keys: keySet("theirs")},
	} {
		var got []locktable.Kind
		table := locktable.New(large, 1, sinkFunc(func(r *locktable.Reply) { got = append(got, r.Kind) }))
		table.CommitsAtOnce(true)
		table.Commit(0, table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
		table.Acquire(0, lease(mine, keySet("k"), 0))
		theirs := lease(other, keySet("theirs"), 0)
		theirs.Flags = locktable.ByKey
		table.Acquire(0, theirs)

		table.Release(0, &nothing)
		table.Acquire(0, lease(mine, keySet("k"), 0))
		table.Release(0, &locktable.Release{Session: mine, Token: 1, Keys: keySet("k")})
		for r := table.Propose(time.Millisecond); r != nil; r = table.Propose(time.Millisecond) {
			table.Commit(time.Millisecond, r)
		}
		want := []locktable.Kind{locktable.Granted, locktable.Granted, locktable.NotHeld, locktable.TimedOut, locktable.Released}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

// On wire 0.1 who sends nothing more has his attempt answered too, unless the answer would be taken for that to an acquire which has
// left the queue without one.
func TestAnAttemptOfWhoFinishesInOrder(t *testing.T) {
	for _, waits := range []bool{false, true} {
		mine, other := session(0, 0, 1), session(0, 1, 1)
		var got []locktable.Kind
		table := locktable.New(large, 1, sinkFunc(func(r *locktable.Reply) {
			if r.Session == mine {
				got = append(got, r.Kind)
			}
		}))
		table.Commit(0, table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
		table.Acquire(0, lease(other, keySet("k"), 0)) // is in flight
		table.Release(0, &locktable.Release{Session: mine, Flags: locktable.ByKey, Keys: keySet("free")})
		inOrder := func(wait time.Duration) {
			a := lease(mine, keySet("k"), wait)
			a.Flags = locktable.ByKey | locktable.InOrder
			table.Acquire(0, a)
		}
		want := []locktable.Kind{locktable.NotHeld, locktable.TimedOut, locktable.Left}
		if waits {
			inOrder(time.Hour)
			want = []locktable.Kind{locktable.NotHeld, locktable.Left}
		}
		inOrder(0)
		table.Leave(0, mine, true)
		for r := table.Propose(0); r != nil; r = table.Propose(0) {
			table.Commit(0, r)
		}
		if err := table.Check(); err != nil || !slices.Equal(got, want) {
			t.Errorf("behind one that waits %v: got %v (%v), want %v", waits, got, err, want)
		}
	}
}
