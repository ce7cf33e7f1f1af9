package locktable

import (
	"cmp"
	"fmt"
	"time"
)

// SubmitReservation starts q. A waiting reservation is reported from local state, which is stale on a deposed leader. Every other
// statement about a reservation follows the commit of a record proposed after this call.
func (t *Table) SubmitReservation(now time.Duration, q *ReservationRequest) {
	if err := q.validate(t.limits.MaxReservationLease); err != nil {
		q.fail(err)
		return
	}
	t.engine.submit(now, q)
}

func (q *ReservationRequest) fail(err error) { q.Done(Reservation{}, err) }

func (q *ReservationRequest) validate(maxLease time.Duration) error {
	switch {
	case q.Op < PutReservation || q.Op > DeleteReservation:
		return invalidf("unknown operation %d", q.Op)
	case !validText(q.ID, 1, MaxReservationIDBytes):
		return invalidf("id must be 1 to %d bytes of UTF-8", MaxReservationIDBytes)
	case len(q.Client) > maxClientBytes:
		return invalidf("client name must be at most %d bytes", maxClientBytes)
	case q.Lease < 0 || q.Lease > maxLease:
		return invalidLease(maxLease)
	case q.Op == PutReservation:
		return q.Terms.validate(maxLease)
	}
	return nil
}

func (t *Terms) validate(maxLease time.Duration) error {
	switch {
	case t.Lease <= 0 || t.Lease > maxLease:
		return invalidLease(maxLease)
	case (len(t.Keys) == 0) == (t.Semaphore == ""):
		return invalidf("name either keys or a semaphore")
	case len(t.Keys) > 0 && !t.Keys.valid():
		return errInvalidKeys
	case min(t.Idle, t.Claim) <= 0 || max(t.Idle, t.Claim) > MaxReservationIdle:
		return invalidf("idle and claim times must be positive and at most %v", MaxReservationIdle)
	}
	return nil
}

var errInvalidKeys = invalidf("keys must be at most %d, sorted and distinct, each 1 to %d bytes of UTF-8", maxSetKeys, maxKeyBytes)

func invalidLease(maxLease time.Duration) error {
	return invalidf("lease must be positive and at most %v", maxLease)
}

// wantedSerial returns the only serial that q may act on, or 0 if any will do.
func (q *ReservationRequest) wantedSerial() uint64 {
	ignored := planting && planted(serialIgnored, faultEvery-1)
	if q.pinned != 0 || q.Op == PutReservation || ignored {
		return q.pinned
	}
	return q.Serial
}

// reservationOf returns the reservation that q refers to, or nil.
func (e *engine) reservationOf(q *ReservationRequest) *reservation {
	r := e.sales.find(e.table.clients.number(q.Client), q.ID)
	serial := q.wantedSerial()
	if r == nil || serial == 0 || serial == r.serial {
		return r
	}
	return nil
}

func (q *ReservationRequest) decide(e *engine, now time.Duration) {
	r := e.reservationOf(q)
	reads := q.Op == GetReservation || q.Op == WaitReservation
	switch {
	case planting && reads && planted(staleNotFound, q.order):
		q.fail(ErrNoReservation)
	case r == nil:
		e.decideMissing(now, q)
	case q.Allow != nil && !q.Allow(KeySet(r.keySet()), e.sales.semaphoreName(r)):
		e.respond(q, Reservation{}, ErrForbidden)
	case r.unsettled():
		e.await(q)
	case q.Op == DeleteReservation:
		e.deleteReservation(q, r)
	case q.Op == PutReservation && !e.sales.hasTerms(r, &q.Terms):
		e.respond(q, Reservation{}, ErrConflict)
	case r.state == ReservationWaiting:
		e.poll(now, q, r)
	default:
		e.decideGranted(now, q, r)
	}
}

// unsettled reports whether an entry in flight may change the state of r.
func (r *reservation) unsettled() bool {
	ending := r.grant != nil && r.grant.ending
	return r.changing || ending
}

// decideMissing decides a request whose reservation does not exist.
func (e *engine) decideMissing(now time.Duration, q *ReservationRequest) {
	creates := q.Op == PutReservation && q.pinned == 0
	abandoned := creates && q.Abandoned != nil && q.Abandoned()
	switch {
	case creates && !abandoned:
		e.create(now, q)
	case q.Op == DeleteReservation:
		e.respond(q, Reservation{}, nil)
	default:
		e.respond(q, Reservation{}, ErrNoReservation)
	}
}

// decideGranted decides a request about a reservation that is offered or held.
func (e *engine) decideGranted(now time.Duration, q *ReservationRequest, r *reservation) {
	e.table.inherit(r.grant)
	claims := r.state == ReservationOffered && q.Op != GetReservation
	renews := q.Op == RenewReservation && !q.done
	if !claims && !renews {
		e.afterBarrier(q, func() { q.Done(e.viewGranted(now, r), nil) })
		return
	}
	// The reservation may come from a leader with a higher limit.
	lease := min(cmp.Or(q.Lease, r.lease.duration()), e.table.limits.MaxReservationLease)
	e.proposeSale(leaseEntry, &saleEntry{target: r, lease: toMillis(lease), claims: claims}, q)
}

// respond answers q, unless it first has to wait for a barrier.
func (e *engine) respond(q *ReservationRequest, v Reservation, err error) {
	e.afterBarrier(q, func() { q.Done(v, err) })
}

func (s *sales) hasTerms(r *reservation, terms *Terms) bool {
	return s.semaphoreName(r) == terms.Semaphore && r.keySet() == string(terms.Keys) && r.queue == terms.Queue &&
		r.lease == toMillis(terms.Lease) && r.idle == toMillis(terms.Idle) && r.claim == toMillis(terms.Claim)
}

func (e *engine) deleteReservation(q *ReservationRequest, r *reservation) {
	q.pinned = r.serial
	if r.grant == nil {
		e.proposeSale(dropEntry, &saleEntry{target: r}, q)
		return
	}
	q.writes++
	e.table.inherit(r.grant)
	e.table.end(r.grant, ByRelease, nil)
	e.await(q)
	e.table.grantNext()
}

var (
	errBudget = fmt.Errorf("%w: the reservation limit is reached", ErrBusy)
	errGrace  = fmt.Errorf("%w: nothing is granted during the grace period", ErrBusy)
)

// create decides a put whose ID is free.
func (e *engine) create(now time.Duration, q *ReservationRequest) {
	terms := &q.Terms
	r := &reservation{
		client:  e.table.clients.number(q.Client),
		text:    q.ID + string(terms.Keys),
		idBytes: uint8(len(q.ID)),
		state:   ReservationWaiting,
		queue:   terms.Queue,
		lease:   toMillis(terms.Lease),
		idle:    toMillis(terms.Idle),
		claim:   toMillis(terms.Claim),
	}
	sem := e.sales.semaphore(terms.Semaphore)
	if sem != nil {
		e.openIfDue(now, sem)
	}
	switch {
	case !e.writesSales():
		q.fail(ErrUpgrading)
	case e.epoch.creating[reservationID{r.client, q.ID}] || e.epoch.changing[terms.Semaphore]:
		e.await(q)
	case terms.Semaphore != "" && sem == nil:
		e.respond(q, Reservation{}, ErrNoSemaphore)
	case sem != nil && sem.mode == SemaphoreClosed:
		e.respond(q, Reservation{Reason: sem.reason}, ErrClosed)
	case !e.fitsBudget(r):
		e.rejectBusy(q, errBudget)
	case e.table.grace && !r.queue:
		e.rejectBusy(q, errGrace)
	default:
		e.admitReservation(now, q, r, sem)
	}
}

func (e *engine) fitsBudget(r *reservation) bool {
	return e.sales.bySerial.size+len(e.epoch.creating) < e.table.limits.MaxReservations &&
		e.sales.bytes+e.epoch.creatingBytes+r.cost() <= e.budgetBytes()
}

func (e *engine) budgetBytes() int {
	return max(e.table.limits.MaxReservations*budgetBytesEach, budgetBytesMin)
}

func (e *engine) rejectBusy(q *ReservationRequest, err error) {
	e.afterBarrier(q, func() {
		e.counts.Busy++
		q.fail(err)
	})
}

// admitReservation proposes r as held or waiting, or rejects it as unavailable.
func (e *engine) admitReservation(now time.Duration, q *ReservationRequest, r *reservation, sem *semaphore) {
	var taken []string
	mayWait := r.queue
	for _, k := range e.table.lookUp(q.Terms.Keys) {
		permit := e.isPermit(k.name)
		if permit {
			mayWait = false
		}
		if permit || !e.table.eligible(k.name, k.key, newcomer) {
			taken = append(taken, string(k.name[1:]))
		}
	}
	available := len(taken) == 0 && !e.table.spent(0)
	if sem != nil {
		available = sem.queue.size+sem.arriving == 0 && e.mayGrantPermit(now, sem)
		r.semaphore = sem.number
		if sem.drawsLots() {
			r.lot = max(q.Lot%unshuffled, 1)
		}
	}
	if available {
		r.state = ReservationHeld
	} else if !mayWait {
		e.respond(q, Reservation{Taken: taken}, ErrUnavailable)
		return
	}
	r.serial = e.table.nextPlace(now)
	e.proposeSale(createEntry, &saleEntry{created: r, client: q.Client}, q)
}
