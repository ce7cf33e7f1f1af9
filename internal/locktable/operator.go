package locktable

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"
)

// FindReservations returns, for each client name, its reservation with that ID, or else the latest that has ended and is still
// remembered. They are sorted by client. It has no effect on them, and reads local state, which is stale on a deposed leader.
func (t *Table) FindReservations(now time.Duration, id string) (found []ReservationView) {
	s := t.engine.sales
	for number, client := range t.clients.names {
		if r := s.find(uint32(number), id); r != nil {
			found = append(found, t.engine.inspect(now, r))
		} else if end := s.endings.find(s.idHash(uint32(number), id), 0); end.serial != 0 {
			found = append(found, s.inspectEnding(client, id, end))
		}
	}
	slices.SortFunc(found, func(a, b ReservationView) int { return strings.Compare(a.Client, b.Client) })
	return found
}

// ListReservations returns up to limit reservations of a semaphore: those inside by serial, then those who wait, then those who are
// away, both in the order of the queue. from is the Next of the page before, "" for the first page, or one of "inside", "waiting" and
// "away" to start at that part. A reservation that changes between two pages may appear in both or neither. The error is ErrInvalid
// or ErrNoSemaphore. Like FindReservations, it only reads local state.
func (t *Table) ListReservations(now time.Duration, semaphore, from string, limit int) (ReservationPage, error) {
	var page ReservationPage
	start, ok := parseCursor(from)
	sem := t.engine.sales.semaphore(semaphore)
	switch {
	case !ok:
		return page, invalidf("the cursor must be inside, waiting, away, or come from an earlier page")
	case limit < 1 || limit > MaxReservationPage:
		return page, errPageLimit
	case sem == nil:
		return page, ErrNoSemaphore
	}
	for at, r := range sem.members(start) {
		if len(page.Reservations) == limit {
			page.Next = at.String()
			break
		}
		page.Reservations = append(page.Reservations, t.engine.inspect(now, r))
	}
	return page, nil
}

// maxCartScan is how many reservations one call of ListCarts looks at, so that a full waiting room does not hold up the table.
const maxCartScan = 16384

// cartCursorPrefix precedes the serial in a cursor of ListCarts.
const cartCursorPrefix = "cart."

// ListCarts is ListReservations for the reservations of keys, in any state, oldest first. A page may be short or empty although it
// has a Next. The error is ErrInvalid.
func (t *Table) ListCarts(now time.Duration, from string, limit int) (ReservationPage, error) {
	var page ReservationPage
	serial, prefixed := strings.CutPrefix(cmp.Or(from, cartCursorPrefix+"0"), cartCursorPrefix)
	start, err := strconv.ParseUint(serial, 10, 64)
	switch {
	case !prefixed || err != nil:
		return page, invalidf("the cursor must come from an earlier page of carts")
	case limit < 1 || limit > MaxReservationPage:
		return page, errPageLimit
	}
	scanned := 0
	for r := range t.engine.sales.bySerial.from(listKey{start, start}) {
		isCart := r.semaphore == 0
		if scanned == maxCartScan || (isCart && len(page.Reservations) == limit) {
			page.Next = cartCursorPrefix + strconv.FormatUint(r.serial, 10)
			break
		}
		scanned++
		if isCart {
			page.Reservations = append(page.Reservations, t.engine.inspect(now, r))
		}
	}
	return page, nil
}

var errPageLimit = invalidf("limit must be 1 to %d", MaxReservationPage)

// cursor is a position among the reservations of a semaphore. The zero value is the start.
type cursor struct {
	part int // index in cursorParts
	listKey
}

var cursorParts = []string{"inside", "waiting", "away"}

func (c cursor) String() string {
	return fmt.Sprintf("%s.%d.%d", cursorParts[c.part], c.rank, c.serial)
}

func parseCursor(text string) (c cursor, ok bool) {
	if text == "" {
		return c, true
	}
	part, position, positioned := strings.Cut(text, ".")
	c.part = slices.Index(cursorParts, part)
	if c.part < 0 || !positioned {
		return c, c.part >= 0
	}
	rank, serial, _ := strings.Cut(position, ".")
	var rankErr, serialErr error
	c.rank, rankErr = strconv.ParseUint(rank, 10, 64)
	c.serial, serialErr = strconv.ParseUint(serial, 10, 64)
	return c, rankErr == nil && serialErr == nil
}

// members yields the reservations of s from a position on, each with its own. They must not change meanwhile.
func (s *semaphore) members(from cursor) iter.Seq2[cursor, *reservation] {
	return func(yield func(cursor, *reservation) bool) {
		parts := [...]*reservationList{&s.holders, &s.queue, &s.away}
		for at := from; at.part < len(parts); at = (cursor{part: at.part + 1}) {
			list := parts[at.part]
			for r := range list.from(at.listKey) {
				if !yield(cursor{at.part, list.key(r)}, r) {
					return
				}
			}
		}
	}
}

func wallTime(micros uint64) time.Time { return time.UnixMicro(int64(micros)).UTC() }

func (e *engine) inspect(now time.Duration, r *reservation) ReservationView {
	t := e.table
	v := ReservationView{
		Client:       t.clients.names[r.client],
		ID:           r.id(),
		Serial:       r.serial,
		State:        r.state,
		Created:      wallTime(r.serial),
		Semaphore:    e.sales.semaphoreName(r),
		Promoted:     r.promoted,
		MissedOffers: int(r.missed),
	}
	last := r.seen
	if r.promoted && r.state != ReservationHeld { // a promotion counts as presence, but is not the buyer's request
		last = r.polled
	}
	if t.leading && last > t.born {
		v.LastRequest = wallTime(t.micros(last))
	}
	if r.state == ReservationWaiting {
		waiting := e.viewWaiting(now, r)
		v.Keys = KeySet(r.keySet()).names()
		v.Ahead, v.ETA = waiting.Ahead, waiting.ETA
		v.Away, v.Overdue = r.away, e.overdue(now, r)
		return v
	}
	v.Keys, v.Token = r.grant.keys().names(), r.grant.token
	if t.leading {
		v.ExpiresIn = e.expiresIn(now, r.grant)
	}
	return v
}

func (s *sales) inspectEnding(client, id string, end ending) ReservationView {
	v := ReservationView{Client: client, ID: id, Serial: end.serial, Created: wallTime(end.serial)}
	v.Ended, v.EndedAt, v.WasHeld = end.cause, wallTime(end.micros), end.wasHeld
	if sem := s.byNumber[end.semaphore]; sem != nil {
		v.Semaphore = sem.name
	}
	return v
}

var (
	errPromoteKeys  = fmt.Errorf("%w: only a reservation for a semaphore can be promoted", ErrRejected)
	errPromoteEarly = fmt.Errorf("%w: nobody can be promoted before the semaphore opens", ErrRejected)
)

// promote decides a PromoteReservation. It succeeds without a change if r is already inside.
func (e *engine) promote(now time.Duration, q *ReservationRequest, r *reservation) {
	switch sem := e.sales.byNumber[r.semaphore]; {
	case sem == nil:
		e.respond(q, Reservation{}, errPromoteKeys)
	case r.state != ReservationWaiting:
		e.respondGranted(now, q, r)
	case q.done:
		q.Done(e.viewWaiting(now, r), nil)
	case e.epoch.changing[sem.name]:
		e.await(q)
	case !sem.opened:
		e.respond(q, Reservation{}, errPromoteEarly)
	default:
		q.pinned = r.serial
		e.proposeFor(q, promoteEntry, &saleEntry{target: r, note: q.Note})
	}
}

// applyPromotion brings r back and, unless that has been done before, ranks it behind the promoted.
func (e *engine) applyPromotion(r *reservation, note string, micros uint64) bool {
	sem := e.sales.byNumber[r.semaphore]
	if sem == nil || !sem.opened {
		return false
	}
	e.sales.dequeue(r)
	if r.away {
		e.recordReturn(r, micros)
	}
	r.away = false
	if !r.promoted {
		sem.promotions++
		r.promoted, r.lot = true, sem.promotions
	}
	e.sales.enqueue(r)
	e.tellWaiter(r, WaiterEvent{Op: WaiterPromoted, Note: note, Micros: micros})
	return true
}
