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
	t.submit(now, q)
}

func (q *ReservationRequest) fail(err error) { q.Done(Reservation{}, err) }

func (q *ReservationRequest) validate(maxLease time.Duration) error {
	switch terms := &q.Terms; {
	case q.Op < PutReservation || q.Op > DeleteReservation:
		return invalidf("unknown operation %d", q.Op)
	case !validText(q.ID, 1, MaxReservationIDBytes):
		return invalidf("id must be 1 to %d bytes of UTF-8", MaxReservationIDBytes)
	case len(q.Client) > maxClientBytes:
		return invalidf("client name must be at most %d bytes", maxClientBytes)
	case q.Lease < 0 || q.Lease > maxLease, q.Op == PutReservation && (terms.Lease <= 0 || terms.Lease > maxLease):
		return invalidf("lease must be positive and at most %v", maxLease)
	case q.Op != PutReservation:
	case (len(terms.Keys) == 0) == (terms.Semaphore == ""):
		return invalidf("name either keys or a semaphore")
	case len(terms.Keys) > 0 && !terms.Keys.valid():
		return invalidf("keys must be at most %d, sorted and distinct, each 1 to %d bytes of UTF-8", maxSetKeys, maxKeyBytes)
	case min(terms.Idle, terms.Claim) <= 0 || max(terms.Idle, terms.Claim) > MaxReservationIdle:
		return invalidf("idle and claim times must be positive and at most %v", MaxReservationIdle)
	}
	return nil
}

// reservationOf returns the reservation that q refers to, or nil.
func (t *Table) reservationOf(q *ReservationRequest) *reservation {
	serial := q.pinned
	if serial == 0 && q.Op != PutReservation && (!planting || !planted(serialIgnored, faultEvery-1)) {
		serial = q.Serial
	}
	if r := t.sales.find(t.clients.number(q.Client), q.ID); r != nil && (serial == 0 || serial == r.serial) {
		return r
	}
	return nil
}

func (q *ReservationRequest) decide(t *Table, now time.Duration) {
	switch r := t.reservationOf(q); {
	case planting && (q.Op == GetReservation || q.Op == WaitReservation) && planted(staleNotFound, q.order):
		q.fail(ErrNoReservation)
	case r == nil && q.Op == PutReservation && q.pinned == 0:
		t.create(now, q)
	case r == nil && q.Op == DeleteReservation:
		t.respond(q, Reservation{}, nil)
	case r == nil:
		t.respond(q, Reservation{}, ErrNoReservation)
	case q.Allow != nil && !q.Allow(KeySet(r.keySet()), t.sales.semaphoreName(r)):
		t.respond(q, Reservation{}, ErrForbidden)
	case r.changing || r.grant != nil && r.grant.ending:
		t.await(q)
	case q.Op == DeleteReservation:
		t.deleteReservation(q, r)
	case q.Op == PutReservation && !t.sales.hasTerms(r, &q.Terms):
		t.respond(q, Reservation{}, ErrConflict)
	case r.state == ReservationWaiting:
		t.poll(now, q, r)
	case r.state == ReservationOffered && q.Op != GetReservation, q.Op == RenewReservation && !q.done:
		// The reservation may come from a leader with a higher limit.
		lease := min(cmp.Or(q.Lease, r.lease.duration()), t.limits.MaxReservationLease)
		t.proposeSale(leaseEntry, &saleEntry{target: r, lease: toMillis(lease), claims: r.state == ReservationOffered}, q)
	case t.confirm(q):
		q.Done(t.viewGranted(now, r), nil)
	}
}

// respond answers q, unless it first has to wait for a barrier.
func (t *Table) respond(q *ReservationRequest, v Reservation, err error) {
	if t.confirm(q) {
		q.Done(v, err)
	}
}

func (s *sales) hasTerms(r *reservation, terms *Terms) bool {
	return s.semaphoreName(r) == terms.Semaphore && r.keySet() == string(terms.Keys) && r.queue == terms.Queue &&
		r.lease == toMillis(terms.Lease) && r.idle == toMillis(terms.Idle) && r.claim == toMillis(terms.Claim)
}

func (t *Table) deleteReservation(q *ReservationRequest, r *reservation) {
	q.pinned = r.serial
	if r.grant == nil {
		t.proposeSale(dropEntry, &saleEntry{target: r}, q)
		return
	}
	q.writes++
	t.end(r.grant, ByRelease, nil)
	t.await(q)
	t.grantNext()
}

var (
	errBudget = fmt.Errorf("%w: the reservation limit is reached", ErrBusy)
	errGrace  = fmt.Errorf("%w: nothing is granted during the grace period", ErrBusy)
)

// create decides a put whose ID is free.
func (t *Table) create(now time.Duration, q *ReservationRequest) {
	terms := &q.Terms
	r := &reservation{
		client: t.clients.number(q.Client), text: q.ID + string(terms.Keys), idBytes: uint8(len(q.ID)), state: ReservationWaiting,
		queue: terms.Queue, lease: toMillis(terms.Lease), idle: toMillis(terms.Idle), claim: toMillis(terms.Claim),
	}
	sem := t.sales.semaphore(terms.Semaphore)
	if sem != nil {
		t.openIfDue(now, sem)
	}
	switch {
	case !t.writesSales():
		q.fail(ErrUpgrading)
	case t.selling.creating[reservationID{r.client, q.ID}] || t.selling.changing[terms.Semaphore]:
		t.await(q)
	case terms.Semaphore != "" && sem == nil:
		t.respond(q, Reservation{}, ErrNoSemaphore)
	case sem != nil && sem.mode == SemaphoreClosed:
		t.respond(q, Reservation{Reason: sem.reason}, ErrClosed)
	case !t.fitsBudget(r):
		t.rejectBusy(q, errBudget)
	case t.grace && !r.queue:
		t.rejectBusy(q, errGrace)
	default:
		t.admitReservation(now, q, r, sem)
	}
}

func (t *Table) fitsBudget(r *reservation) bool {
	return t.sales.bySerial.size+len(t.selling.creating) < t.limits.MaxReservations &&
		t.sales.bytes+t.selling.creatingBytes+r.cost() <= t.budgetBytes()
}

func (t *Table) budgetBytes() int {
	return max(t.limits.MaxReservations*budgetBytesEach, budgetBytesMin)
}

func (t *Table) rejectBusy(q *ReservationRequest, err error) {
	if t.confirm(q) {
		t.saleCounts.Busy++
		q.fail(err)
	}
}

// admitReservation proposes r as held or waiting, or rejects it as unavailable.
func (t *Table) admitReservation(now time.Duration, q *ReservationRequest, r *reservation, sem *semaphore) {
	var taken []string
	mayWait := r.queue
	for _, k := range t.lookUp(q.Terms.Keys) {
		if permit := t.isPermit(k.name); permit || !t.eligible(k.name, k.key, newcomer) {
			taken, mayWait = append(taken, string(k.name[1:])), mayWait && !permit
		}
	}
	available := len(taken) == 0 && !t.spent(0)
	if sem != nil {
		available = sem.queue.size+sem.arriving == 0 && t.mayGrantPermit(now, sem)
		if r.semaphore = sem.number; sem.drawsLots() {
			r.lot = max(q.Lot%unshuffled, 1)
		}
	}
	if available {
		r.state = ReservationHeld
	} else if !mayWait {
		t.respond(q, Reservation{Taken: taken}, ErrUnavailable)
		return
	}
	r.serial = t.nextPlace(now)
	t.proposeSale(createEntry, &saleEntry{created: r, client: q.Client}, q)
}
