package locktable_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// queuesOfSets are queues of three keys, for which joins, acquires and sets wait.
type queuesOfSets struct {
	*locktable.Table
	t       *testing.T
	sets    []locktable.KeySet          // those of a single key first
	keys    map[uint64]locktable.KeySet // by ID, as are places
	places  map[uint64]uint64
	granted []locktable.Reply
}

func newQueuesOfSets(t *testing.T, atOnce bool) *queuesOfSets {
	q := &queuesOfSets{t: t, keys: map[uint64]locktable.KeySet{}, places: map[uint64]uint64{}, sets: []locktable.KeySet{
		keySet("a"), keySet("b"), keySet("c"), keySet("a", "b"), keySet("a", "c"), keySet("b", "c"), keySet("a", "b", "c"),
	}}
	q.Table = locktable.New(large, 1, q)
	q.CommitsAtOnce(atOnce)
	q.Commit(0, q.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	return q
}

func (q *queuesOfSets) Reply(r *locktable.Reply) {
	switch r.Kind {
	case locktable.Queued:
		q.places[r.ID] = r.Place
	case locktable.Granted:
		q.granted = append(q.granted, *r)
	case locktable.Released:
	default:
		q.t.Errorf("got answer %d to %d, want a place or a grant", r.Kind, r.ID)
	}
}

// step commits what was decided, and now and then looks at the whole table.
func (q *queuesOfSets) step(n int) {
	for r := q.Propose(0); r != nil; r = q.Propose(0) {
		q.Commit(0, r)
	}
	if n%25 > 0 {
		return
	}
	if err := q.Check(); err != nil {
		q.t.Fatal(err)
	}
}

// fill has n acquires come, of sessions that leave now and then. The first holds all keys.
func (q *queuesOfSets) fill(r *rand.Rand, n int) {
	var generations [40]int
	for i := range n {
		at := r.IntN(len(generations))
		s := session(0, at, generations[at]+1)
		a := lease(s, q.sets[r.IntN(len(q.sets))], time.Hour)
		a.ID = uint64(i) + 1
		if i == 0 {
			a.Keys = q.sets[len(q.sets)-1]
		} else if r.IntN(2) == 0 {
			a.Keys, a.Flags, a.Place = q.sets[r.IntN(3)], locktable.Idempotent|locktable.Placed, uint64(r.IntN(1000)+1)
		}
		q.keys[a.ID] = a.Keys
		q.Acquire(0, a)
		if r.IntN(40) == 0 {
			q.Leave(0, s, false)
			generations[at]++
		}
		q.step(i)
	}
}

// TestLongQueues has hundreds join at the ends and in the middles of the same queues, and some leave. Who is left is granted in the
// order of places.
func TestLongQueues(t *testing.T) {
	for seed := range uint64(6) {
		q := newQueuesOfSets(t, seed%2 == 0)
		q.fill(rand.New(rand.NewPCG(seed, 4)), 900)
		left, last := q.Counts().Waiters, map[string]uint64{}
		if left < 200 {
			t.Fatalf("seed %d: %d wait, too few for this test", seed, left)
		}
		for i := 0; i < len(q.granted); i++ {
			g := q.granted[i]
			keys := q.keys[g.ID]
			if place := q.places[g.ID]; place > 0 {
				if place < last[string(keys)] {
					t.Errorf("seed %d: place %d was granted after %d", seed, place, last[string(keys)])
				}
				last[string(keys)] = place
			}
			q.Release(0, &locktable.Release{Session: session(1, 0, 1), Token: g.Token, Keys: keys})
			q.step(i)
		}
		if len(q.granted) != left+1 || q.Counts().Keys != 0 {
			t.Errorf("seed %d: %d of %d waiters were granted, and %d keys are left", seed, len(q.granted)-1, left, q.Counts().Keys)
		}
	}
}
