package gate

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestAPositionDoesNotRiseWhenAWaiterReturns(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	first, offline, watching, behind := g.waiter(), g.waiter(), g.waiter(), g.waiter()
	away := func() int {
		door, err := s.server.Reservations().Semaphore(t.Context(), "door")
		must(t, err)
		return door.Away
	}
	wantPositions := func(when string) {
		equal(t, "ahead of the first "+when, *first.Poll().Ahead, 0)
		equal(t, "ahead of the third "+when, *watching.Poll().Ahead, 2)
	}
	eventually(t, "two waiters are away", func() bool {
		s.advance(5 * time.Second)
		wantPositions("during the silence")
		return away() == 2
	})
	wantPositions("while two are away")

	equal(t, "ahead of the last on its return", *behind.Poll().Ahead, 3)
	equal(t, "ahead of the second on its return", *offline.Poll().Ahead, 1)
	equal(t, "waiters who are away", away(), 0)
	wantPositions("after the return")
}

func TestAPositionDoesNotRiseWhenAnOfferLapses(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	silent, behind := g.waiter(), g.waiter()
	door := func() reservation.Semaphore {
		door, err := s.server.Reservations().Semaphore(t.Context(), "door")
		must(t, err)
		return door
	}
	s.server.SetSemaphore("door", 1)
	eventually(t, "an offer", func() bool { return door().Waiting == 1 })
	must(t, s.server.Admin().PauseSemaphore(t.Context(), "door")) // so that no next offer hides the lapse
	eventually(t, "the offer's lapse", func() bool {
		equal(t, "ahead during the offer", *behind.Poll().Ahead, 1)
		s.advance(5 * time.Second)
		return door().Away == 1
	})
	equal(t, "ahead after the lapse", *behind.Poll().Ahead, 1)
	equal(t, "ahead of the one who returns", *silent.Poll().Ahead, 0)
	equal(t, "ahead after the return", *behind.Poll().Ahead, 1)
}
