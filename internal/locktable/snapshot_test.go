package locktable_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A snapshot that is gathered while the table goes on is that of the moment at which it was begun.
func TestCaptureWhileTheTableGoesOn(t *testing.T) {
	seed := seedOf(t)
	for n := range runs(20) {
		random := rand.New(rand.NewPCG(seed, n))
		a, keys := newAlone(large), names(20_000)
		held := map[int]locktable.Token{}
		change := func() {
			i := random.IntN(len(keys))
			if token, ok := held[i]; ok && random.IntN(3) == 0 {
				a.Extend(0, &locktable.Release{Session: 1, Token: token, Keys: keys[i]}, 1100*time.Hour+time.Duration(i)*time.Second)
				commitAll(a.real, 0)
				return
			} else if ok {
				a.Release(0, &locktable.Release{Session: 1, Token: token, Keys: keys[i]})
				commitAll(a.real, 0)
				delete(held, i)
				return
			}
			a.take(lease(session(0, 0, 1), keys[i], 0))
			held[i] = a.NextToken() - 1
		}
		for range 15_000 {
			change()
		}
		want := a.Snapshot(nil)
		c := a.Capture()
		for parts := 1; !c.Gather(); parts++ {
			for range 500 {
				change()
			}
			if n%4 == 3 && parts == 3 { // a follower that is sent a snapshot
				other := newAlone(large)
				for range 20_000 {
					other.take(lease(session(0, 0, 1), keys[0], 0))
					other.Release(0, &locktable.Release{Session: 1, Token: other.NextToken() - 1, Keys: keys[0]})
					commitAll(other.real, 0)
				}
				if err := a.Restore(0, other.Snapshot(nil)); err != nil {
					t.Fatal(err)
				}
				break
			}
		}
		for !c.Gather() {
		}
		if got := c.Append(nil); !bytes.Equal(got, want) {
			t.Fatalf("seed %d, %d: a snapshot of %d bytes is another than the one of %d bytes at its beginning", seed, n, len(got), len(want))
		}
	}
}

// Every lease ends at one step of the snapshot, and new grants then reuse the memory of the old ones.
func TestCaptureThroughAMassExpiry(t *testing.T) {
	keys := names(6_000)
	for expireAt, hasExpired := 1, true; hasExpired; expireAt++ {
		a, steps := newAlone(large), 0
		for _, k := range keys {
			a.take(lease(session(0, 0, 1), k, 0))
		}
		want := a.Snapshot(nil)
		var got bytes.Buffer
		err := a.Capture().Stream(&got, func(step func()) bool {
			steps++
			if steps == expireAt {
				expireAll(a, keys)
			}
			step()
			return true
		})
		if err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("with an expiry before step %d, the snapshot has %d bytes instead of %d, or others: %v", expireAt, got.Len(), len(want), err)
		}
		hasExpired = steps >= expireAt
	}
}

func expireAll(a *alone, keys []locktable.KeySet) {
	const later = 1001 * time.Hour
	for more := true; more; {
		more = a.Tick(later)
		commitAll(a.real, later)
	}
	for _, k := range slices.Backward(keys) {
		before := a.NextToken()
		a.Acquire(later, lease(session(0, 0, 1), k, 0))
		commitAll(a.real, later)
		must(a.NextToken() > before, "a lease has not expired")
	}
}
