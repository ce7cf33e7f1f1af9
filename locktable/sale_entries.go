package locktable

import "time"

// The entry kinds of FormatReservations. Each is done or not by its own precondition, because the record before it may have been
// refused. No precondition reads a clock: time and rate are the leader's concern.
const (
	createEntry    = Extension + 1 + iota // creates a reservation, either waiting or, if that is possible, held
	offerEntry                            // grants a reservation that waits at the head of its queues
	leaseEntry                            // claims an offer, or renews a lease
	dropEntry                             // ends a reservation that waits; one that was granted ends with its token
	semaphoreEntry                        // creates, changes or deletes a semaphore
)

// saleEntry is the content of an entry of one of those kinds.
type saleEntry struct {
	created *reservation // createEntry; copied when it is applied
	client  string       // createEntry
	serial  uint64       // offerEntry, leaseEntry, dropEntry
	lease   millis       // offerEntry, leaseEntry

	op     SemaphoreOp      // semaphoreEntry
	config *semaphoreConfig // semaphoreEntry
	note   string           // semaphoreEntry

	// On the proposer only, and not read while applying:
	target  *reservation // the one that serial names
	paced   *semaphore   // whose permit it grants
	claims  bool         // leaseEntry: target is offered
	request *progress    // nil if the leader decided by itself
}

// applySale applies an entry that was proposed at micros, and reports whether it was done.
func (t *Table) applySale(kind EntryKind, e *saleEntry, micros uint64) bool {
	if kind == createEntry {
		return t.applyCreate(e, micros)
	}
	if kind == semaphoreEntry {
		return t.applySemaphore(e, micros)
	}
	r := t.sales.bySerial.get(e.serial)
	if r == nil || (r.grant != nil) != (kind == leaseEntry) {
		return false
	}
	t.preserveReservation(r)
	if kind == leaseEntry {
		t.applyLease(r, e.lease.duration())
		return true
	}
	if kind == dropEntry {
		t.sales.remove(r)
	} else if !t.grantReservation(r, ReservationOffered, e.lease, micros) {
		return false
	}
	t.sales.dequeue(r)
	return true
}

func (t *Table) applyCreate(e *saleEntry, micros uint64) bool {
	r := new(*e.created)
	r.client = t.clients.number(e.client)
	switch {
	case !t.sales.accepts(r):
		return false
	case r.state == ReservationWaiting:
		t.sales.enqueue(r)
	case !t.grantReservation(r, ReservationHeld, r.lease, micros):
		return false
	}
	t.sales.add(r)
	t.lastPlace = max(t.lastPlace, r.serial)
	return true
}

// grantReservation issues a token to r, provided that it is next and its keys or a permit are free.
func (t *Table) grantReservation(r *reservation, state ReservationState, lease millis, micros uint64) bool {
	sem := t.sales.byNumber[r.semaphore]
	if !t.sales.isNext(r) || sem != nil && !sem.hasRoom(0) {
		return false
	}
	if sem != nil {
		r.permit = sem.freePermit()
	}
	ask := Ask{Keys: t.sales.grantKeys(r), Lease: lease.duration(), Client: t.clients.names[r.client]}
	if state == ReservationOffered && micros > r.serial {
		ask.Waited = time.Duration(micros-r.serial) * time.Microsecond
	}
	for rest := ask.Keys; len(rest) > 0; _, rest = rest.first() {
		t.exemptKeys++ // before the keys are made, or they could close the gate
	}
	token := t.applyGrant(&ask, micros)
	if token == 0 {
		t.exemptKeys = t.sales.heldKeys
		return false
	}
	r.state = state
	t.sales.attach(r, t.exactly(token, ask.Keys))
	if sem != nil {
		sem.granted++
	}
	if t.witness != nil {
		t.tellGrant(token, &ask, micros, r.serial)
	}
	return true
}

func (t *Table) applyLease(r *reservation, lease time.Duration) {
	g := r.grant
	if r.state == ReservationHeld {
		t.applyExtension(&Entry{End: g.token, grant: g, Rest: &Rest{Lease: lease}})
		return
	}
	t.preserve(g)
	g.at, g.lease = t.rep.clock, lease
	t.sales.countHolder(r, -1)
	r.state = ReservationHeld
	t.sales.countHolder(r, 1)
}

// endReservation ends the reservation that owns g, whose token has ended.
func (t *Table) endReservation(g *grant, why EndReason, micros uint64) {
	r := t.sales.byToken[g.token]
	t.preserveReservation(r)
	t.sales.countHolder(r, -1)
	t.sales.remove(r)
	delete(t.sales.byToken, g.token)
	r.grant = nil

	if why == ByExpiry && t.leading {
		t.saleCounts.Expiries++
	}
	missed := r.state == ReservationOffered && why == ByExpiry
	if missed && t.leading {
		t.saleCounts.MissedOffers++
	}
	sem := t.sales.byNumber[r.semaphore]
	if sem == nil {
		return
	}
	if missed {
		sem.missed++
	}
	if micros > g.micros {
		sem.observeHold(time.Duration(micros-g.micros) * time.Microsecond)
	}
	if t.selling != nil {
		t.selling.review(sem)
	}
}

func (t *Table) applySemaphore(e *saleEntry, micros uint64) bool {
	s := t.sales
	if s.allows(e.op, e.config) != nil {
		return false
	}
	s.changes++
	sem := s.semaphore(e.config.name)
	switch {
	case sem == nil:
		sem = &semaphore{semaphoreConfig: *e.config, number: s.changes}
		s.addSemaphore(sem)
	case e.op == DeleteSemaphore:
		s.removeSemaphore(sem)
	default:
		sem.semaphoreConfig = *e.config
	}
	if w, ok := t.witness.(SemaphoreWitness); ok {
		w.SemaphoreChanged(&SemaphoreEvent{Seq: s.changes, Op: e.op, Semaphore: sem.view(), Note: e.note, Next: t.rep.next, Micros: micros})
	}
	return true
}
