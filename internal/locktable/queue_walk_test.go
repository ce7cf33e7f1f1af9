package locktable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// passOn releases a key, which goes to its next waiter.
func (s *stepTable) passOn(key string) {
	g := s.active([]byte(key)).holder
	s.Release(s.now, &Release{Session: 1, ID: 1, Token: g.token, Keys: g.keys()})
	s.drain()
}

func (s *stepTable) walkQueues(withReservations bool) (keys []string) {
	w := s.WalkQueues(withReservations)
	defer w.Close()
	for more := true; more; {
		more = w.Step(s.now, 1, func(v *KeyView) { keys = append(keys, string(v.Key)) })
	}
	return keys
}

func TestQueueWalkShowsOnlyKeysThatAreWaitedFor(t *testing.T) {
	s := newRoomyTable(t)
	for _, key := range []string{"quiet", "first", "both", "cart", "first", "both"} {
		s.lock(key, time.Hour)
	}
	s.cart(1, "both")
	s.cart(2, "cart")
	if got, want := s.walkQueues(false), []string{"first", "both"}; !slices.Equal(got, want) {
		t.Errorf("without reservations: got %q, want %q", got, want)
	}
	if got, want := s.walkQueues(true), []string{"first", "both", "cart"}; !slices.Equal(got, want) {
		t.Errorf("with reservations: got %q, want %q", got, want)
	}
	if len(s.walks) != 0 {
		t.Errorf("%d closed walks are still followed", len(s.walks))
	}
}

func TestQueueWalkMissesNoLastingQueue(t *testing.T) {
	const keys = 12
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newRoomyTable(t)
		name := func(i int) string { return fmt.Sprint("seat-", i) }
		isCart := func(i int) bool { return i%3 == 0 }
		queued := make([]bool, keys)
		toggle := func(i int) {
			switch {
			case isCart(i) && queued[i]:
				s.request(DeleteReservation, i, Terms{})
			case isCart(i):
				s.cart(i, name(i))
			case queued[i]:
				s.passOn(name(i))
			default:
				s.lock(name(i), time.Hour)
			}
			queued[i] = !queued[i]
		}
		for i := range keys {
			s.lock(name(i), time.Hour)
			toggle(i)
		}

		shown, changed := map[string]int{}, map[int]bool{}
		w := s.WalkQueues(true)
		for w.Step(s.now, 1, func(v *KeyView) { shown[string(v.Key)]++ }) {
			i := random.IntN(keys)
			toggle(i)
			changed[i] = true
		}
		for i := range keys {
			missed := shown[name(i)] == 0 && !changed[i]
			repeated := shown[name(i)] > 1 && !isCart(i)
			if missed || repeated {
				t.Errorf("seed %d: %s was shown %d times", seed, name(i), shown[name(i)])
			}
		}
	}
}

func TestQueueWalkEndsWithTheState(t *testing.T) {
	s := newRoomyTable(t)
	for _, key := range []string{"a", "a", "b", "b", "c"} {
		s.lock(key, time.Hour)
	}
	s.cart(1, "c")
	w := s.WalkQueues(true)
	s.Discard(s.now)
	if w.Step(s.now, 1, func(v *KeyView) { t.Errorf("%s was shown", v.Key) }) {
		t.Error("the walk goes on")
	}
}
