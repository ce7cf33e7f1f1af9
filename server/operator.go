package server

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// operatorReservations implements admin.Reservations.
type operatorReservations struct{ server *Server }

func (o operatorReservations) Find(id string) (found []locktable.ReservationView, err error) {
	d := o.server.decider
	err = d.callAsLeader(func() { found = d.table.FindReservations(d.now(), id) })
	return found, err
}

func (o operatorReservations) List(semaphore, from string, limit int) (page locktable.ReservationPage, err error) {
	d := o.server.decider
	list := func() { page, err = d.table.ListReservations(d.now(), semaphore, from, limit) }
	if err := d.callAsLeader(list); err != nil {
		return page, err
	}
	return page, err
}

// ListCarts fills a page in several turns, between which the table serves its clients.
func (o operatorReservations) ListCarts(from string, limit int) (locktable.ReservationPage, error) {
	d := o.server.decider
	page := locktable.ReservationPage{Next: from}
	for {
		var part locktable.ReservationPage
		var invalid error
		err := d.callAsLeader(func() { part, invalid = d.table.ListCarts(d.now(), page.Next, limit-len(page.Reservations)) })
		if err != nil || invalid != nil {
			return locktable.ReservationPage{}, cmp.Or(err, invalid)
		}
		page.Reservations = append(page.Reservations, part.Reservations...)
		page.Next = part.Next
		if page.Next == "" || len(page.Reservations) == limit {
			return page, nil
		}
	}
}

func (o operatorReservations) Change(ctx context.Context, q locktable.ReservationRequest) (locktable.Reservation, error) {
	var result locktable.Reservation
	d := o.server.decider
	done := make(chan error, 1)
	q.Done = func(v locktable.Reservation, err error) {
		d.semaphoreChanges--
		result = v
		done <- err
	}
	submit := func() {
		if d.stopping {
			done <- errShuttingDown
			return
		}
		d.semaphoreChanges++
		d.table.SubmitReservation(d.now(), &q)
	}
	if err := d.callAsLeader(submit); err != nil {
		return result, err
	}
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return locktable.Reservation{}, fmt.Errorf("the change was not committed in time; outcome unknown: %w", ctx.Err())
	}
}

// callAsLeader runs do with the turn, or returns ErrNotLeader unless this node leads. It waits until a quorum is heard.
func (d *decider) callAsLeader(do func()) error {
	err := locktable.ErrNotLeader
	if !d.host.awaitQuorum(context.Background()) { // a leader without a quorum soon resigns
		return err
	}
	d.call(func() {
		if d.table.Leading() {
			err = nil
			do()
		}
	})
	return err
}
