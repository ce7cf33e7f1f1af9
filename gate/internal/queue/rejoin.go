package queue

import (
	"context"
	"errors"
	"net/netip"
	"strconv"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// rejoin replaces the place or visit of former, which has ended for that cause.
//
// A waiter whom the server has forgotten keeps the ID, and so finds the old place if a recovery
// brings it back. Anyone else becomes the ticket's successor, so a recovery gives no further turn to
// a buyer who has had one. Either way, the new place has a new serial, and its visit a new name.
//
// Two copies of a ticket can fall under different rules, so each rule first looks for a place that
// the other has made.
func (q *Queue) rejoin(ctx context.Context, former ticket.Visitor, ended reservation.Cause, how Inquiry, from netip.Prefix) (Place, ticket.Visitor) {
	v, err := q.nextTicket(former, ended)
	if err != nil {
		v = q.presumedTicket(former, ended)
		return afterRejoin(q.describeFailure(v, err), ticket.Visitor{ID: v.ID}, former, ended)
	}
	if v.WasAdmitted() { // a client that never replaces its ticket may have had later visits
		return q.findOrJoin(ctx, v, how, from)
	}
	p, v := q.joinFrom(v, from)
	return afterRejoin(p, v, former, ended)
}

// nextTicket returns the ticket with which former joins again, or that of a later visit.
func (q *Queue) nextTicket(former ticket.Visitor, ended reservation.Cause) (ticket.Visitor, error) {
	successor := q.visits.recall(former.Successor())
	if successor.WasAdmitted() {
		return successor, nil
	}
	if ended == CauseUnknown {
		return q.keepIDUnlessSucceeded(former, successor)
	}
	if former.WasAdmitted() {
		return q.succeedUnlessRejoined(former, successor)
	}
	return successor, nil
}

// keepIDUnlessSucceeded is the rule for a forgotten waiter. It returns former, unless a copy of the
// ticket has joined as the successor.
func (q *Queue) keepIDUnlessSucceeded(former, successor ticket.Visitor) (ticket.Visitor, error) {
	serial, err := q.currentSerial(successor)
	if err != nil {
		return ticket.Visitor{}, err
	}
	if serial == 0 {
		return former, nil
	}
	return successor, nil
}

// succeedUnlessRejoined is the rule for a buyer who has had a turn. It returns successor, unless a
// copy of the ticket has joined again under the former ID.
func (q *Queue) succeedUnlessRejoined(former, successor ticket.Visitor) (ticket.Visitor, error) {
	serial, err := q.currentSerial(former)
	if err != nil {
		return ticket.Visitor{}, err
	}
	// After several recoveries, a later place can be recalled as former itself, and rejoin would never end.
	later := q.visits.recall(ticket.Visitor{ID: former.ID, Serial: serial})
	if serial > former.Serial && later.Serial > former.Serial {
		return later, nil
	}
	return successor, nil
}

// presumedTicket is what nextTicket would return if no copy of former had joined.
func (q *Queue) presumedTicket(former ticket.Visitor, ended reservation.Cause) ticket.Visitor {
	if ended == CauseUnknown {
		return former
	}
	return q.visits.recall(former.Successor())
}

// currentSerial returns the serial of the reservation that has v's ID, or 0 if there is none. It claims no offer.
func (q *Queue) currentSerial(v ticket.Visitor) (serial uint64, err error) {
	err = q.server.call(func(ctx context.Context) error {
		res, err := q.server.client.Get(ctx, v.Reference())
		if err != nil {
			return err
		}
		serial, err = strconv.ParseUint(res.Serial(), 10, 64)
		return err
	})
	if errors.Is(err, reservation.ErrNotFound) {
		return 0, nil
	}
	return serial, err
}

// afterRejoin returns what the client gets after an attempt to replace the place of former. A forgotten
// waiter who has got no new place keeps the ticket, because one without a serial would join again even
// if an operator has removed the recovered place.
func afterRejoin(p Place, v, former ticket.Visitor, ended reservation.Cause) (Place, ticket.Visitor) {
	p.Ended = ended
	if ended != CauseUnknown || v.Serial != 0 {
		return p, v
	}
	if p.State == StateOutage { // as while the semaphore is missing
		p.ID, p.Ended = former.Reference(), ""
	}
	return p, former
}
