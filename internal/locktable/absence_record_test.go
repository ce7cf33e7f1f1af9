package locktable_test

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// leave lets b go away, and stay away for d.
func (s *stallTable) leave(d time.Duration) {
	for s.state("b") != "away" {
		s.run(time.Second)
	}
	s.run(d)
}

func TestAGrantSaysHowLongItsWaiterWasAway(t *testing.T) {
	const open = "op sets door capacity=1"
	for name, c := range map[string]struct {
		story   func(*stallTable)
		wasAway bool
		total   time.Duration
	}{
		"present": {func(s *stallTable) { s.play(open) }, false, 0},
		"twice away": {func(s *stallTable) {
			s.leave(20 * time.Second)
			s.play("b gets")
			s.leave(10 * time.Second)
			s.play("b gets", open)
		}, true, 30 * time.Second},
		"a missed offer": {func(s *stallTable) {
			s.play(open)
			s.leave(20 * time.Second)
			s.play("b gets")
		}, true, 20 * time.Second},
		"promoted": {func(s *stallTable) {
			s.leave(5 * time.Minute)
			s.play("b is-promoted", open)
		}, true, 5 * time.Minute},
		"away in a snapshot": {func(s *stallTable) {
			s.leave(20 * time.Second)
			s.failover()
			s.play("b is-promoted", open)
		}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStallTable(0)
			s.play("op sets door capacity=0", "b puts sem=door queue claim=9s idle=30m")
			c.story(s)
			s.run(time.Second)
			if state := s.state("b"); state != "offered" && state != "held" {
				t.Fatalf("the waiter is %s", state)
			}
			got := s.grants[len(s.grants)-1].Absence
			if got.WasAway != c.wasAway || got.Total < c.total || got.Total > c.total+c.total/10 {
				t.Errorf("got %+v, want %v and %v", got, c.wasAway, c.total)
			}
		})
	}
}

func TestCartsAreListedAmongACrowdInBoundedSteps(t *testing.T) {
	s := newSaleTable(roomy)
	s.play("op sets door capacity=0", "first puts seat")
	s.crowd(0, 20_000)
	s.play("waiting puts seat queue", "last puts other")
	ids, calls := "", 0
	for from := ""; calls == 0 || from != ""; calls++ {
		page, err := s.ListCarts(s.now, from, locktable.MaxReservationPage)
		if err != nil {
			t.Fatal(err)
		}
		for _, cart := range page.Reservations {
			ids += cart.ID + " "
		}
		from = page.Next
	}
	if ids != "first waiting last " || calls != 2 {
		t.Errorf("got %q in %d calls", ids, calls)
	}
}
