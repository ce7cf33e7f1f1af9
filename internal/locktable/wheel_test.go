package locktable

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

type alarm struct {
	tm timer[*alarm]
	at int64
}

func (a *alarm) timer() *timer[*alarm] { return &a.tm }

// TestWheelAgainstList advances a wheel to each tick that it names and compares what fires with a plain list: everything
// at its very tick, nothing early, nothing forgotten, however far ahead it was scheduled, and however little is done at a time.
func TestWheelAgainstList(t *testing.T) {
	seed := seeds.For(t)
	r := rand.New(rand.NewPCG(seed, 1))
	spans := []int64{1, 3, 64, 65, 4096, 300_000, 20_000_000, 1 << 31, 1 << 36}
	for range 50 {
		w := &wheel[*alarm]{tick: r.Int64N(1 << 40)}
		var list []*alarm
		now, most := w.tick, 1+r.IntN(100)
		for range 400 {
			switch x := r.IntN(10); {
			case x < 5:
				a := &alarm{at: now + 1 + r.Int64N(spans[r.IntN(len(spans))])}
				w.schedule(a, a.at)
				list = append(list, a)
			case x < 6 && len(list) > 0:
				i := r.IntN(len(list))
				w.cancel(list[i])
				if list[i].tm.linked() {
					t.Fatal("still linked after cancel")
				}
				list = append(list[:i], list[i+1:]...)
			default:
				to := now + r.Int64N(spans[r.IntN(len(spans))])
				var err error
				if list, err = advanceTo(w, to, list, most); err != nil {
					t.Fatal(err)
				}
				now = to
			}
		}
		for len(list) > 0 {
			before := len(list)
			at := list[0].at
			for _, a := range list {
				at = min(at, a.at)
			}
			var err error
			if list, err = advanceTo(w, at, list, most); err != nil || len(list) >= before {
				t.Fatalf("nothing fires at %d (%v)", at, err)
			}
		}
		if got := w.next(); got != never {
			t.Fatalf("an empty wheel wants to be advanced to %d", got)
		}
	}
}

// advanceTo fires what is due until then, most at a time, and returns the rest of the list.
func advanceTo(w *wheel[*alarm], to int64, list []*alarm, most int) ([]*alarm, error) {
	done := true // with the tick at which the wheel stands
	for steps := 0; w.next() <= to; steps++ {
		next := w.next()
		for _, a := range list {
			if a.at < next {
				return nil, fmt.Errorf("the wheel sleeps until %d, an alarm is due at %d", next, a.at)
			}
		}
		if next < w.tick || next == w.tick && done || steps > 100_000 {
			return nil, fmt.Errorf("the wheel stands still at %d", next)
		}
		done = w.advance(next, most) > 0
		for n := 0; ; n++ {
			if n == most {
				done = false
				break
			}
			a, ok := w.due()
			if !ok {
				break
			}
			if a.at != next {
				return nil, fmt.Errorf("an alarm due at %d fires at %d", a.at, next)
			}
			for i := range list {
				if list[i] == a {
					list = append(list[:i:i], list[i+1:]...)
					break
				}
			}
		}
		for _, a := range list {
			if a.at == next && done {
				return nil, fmt.Errorf("an alarm due at %d does not fire", next)
			}
		}
	}
	w.tick = max(w.tick, to)
	return list, nil
}

// TestGateMoves is PROTOCOL.md section 5 for every small limit: closed from 90 % (rounded down, at least 1), open again
// below 75 % and below that mark.
func TestGateMoves(t *testing.T) {
	for limit := 1; limit <= 200; limit++ {
		mark := max(1, limit*9/10)
		g := NewGate(limit)
		for use := 0; use <= limit; use++ {
			g.Use(use)
			if got, want := g.Closed(), use >= mark; got != want {
				t.Fatalf("limit %d, rising to %d: closed %v, want %v", limit, use, got, want)
			}
		}
		for use := limit; use >= 0; use-- {
			g.Use(use)
			if got, want := g.Closed(), !(use*100 < limit*75 && use < mark); got != want {
				t.Fatalf("limit %d, falling to %d: closed %v, want %v", limit, use, got, want)
			}
		}
	}
}
