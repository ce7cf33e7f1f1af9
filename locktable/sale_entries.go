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
func (e *engine) applySale(kind EntryKind, entry *saleEntry, micros uint64) bool {
	if kind == createEntry {
		return e.applyCreate(entry, micros)
	}
	if kind == semaphoreEntry {
		return e.applySemaphore(entry, micros)
	}
	r := e.sales.bySerial.get(entry.serial)
	if r == nil || (r.grant != nil) != (kind == leaseEntry) {
		return false
	}
	e.preserveReservation(r)
	if kind == leaseEntry {
		e.applyLease(r, entry.lease.duration())
		return true
	}
	if kind == dropEntry {
		e.sales.remove(r)
		e.sales.dequeue(r)
		return true
	}
	granted := e.grantReservation(r, ReservationOffered, entry.lease, micros)
	if granted {
		e.sales.dequeue(r)
	}
	return granted
}

func (e *engine) applyCreate(entry *saleEntry, micros uint64) bool {
	r := new(*entry.created)
	r.client = e.table.clients.number(entry.client)
	if !e.sales.accepts(r) {
		return false
	}
	if r.state == ReservationWaiting {
		e.sales.enqueue(r)
	} else {
		granted := e.grantReservation(r, ReservationHeld, r.lease, micros)
		if !granted {
			return false
		}
	}
	e.sales.add(r)
	e.table.lastPlace = max(e.table.lastPlace, r.serial)
	return true
}

// grantReservation issues a token to r, provided that it is next and its keys or a permit are free.
func (e *engine) grantReservation(r *reservation, state ReservationState, lease millis, micros uint64) bool {
	sem := e.sales.byNumber[r.semaphore]
	full := sem != nil && !sem.hasRoom(0)
	if full || !e.sales.isNext(r) {
		return false
	}
	if sem != nil {
		r.permit = sem.freePermit()
	}
	ask := Ask{Keys: e.sales.grantKeys(r), Lease: lease.duration(), Client: e.table.clients.names[r.client]}
	if state == ReservationOffered && micros > r.serial {
		ask.Waited = time.Duration(micros-r.serial) * time.Microsecond
	}
	for rest := ask.Keys; len(rest) > 0; _, rest = rest.first() {
		e.table.exemptKeys++ // before the keys are made, or they could close the gate
	}
	token := e.table.applyGrant(&ask, micros)
	if token == 0 {
		e.table.exemptKeys = e.sales.heldKeys
		return false
	}
	r.state = state
	e.sales.attach(r, e.table.exactly(token, ask.Keys))
	if sem != nil {
		sem.granted++
	}
	if e.table.witness != nil {
		e.table.tellGrant(token, &ask, micros, r.serial)
	}
	return true
}

func (e *engine) applyLease(r *reservation, lease time.Duration) {
	g := r.grant
	if r.state == ReservationHeld {
		e.table.applyExtension(&Entry{End: g.token, grant: g, Rest: &Rest{Lease: lease}})
		return
	}
	e.table.preserve(g)
	g.at, g.lease = e.table.rep.clock, lease
	e.sales.countHolder(r, -1)
	r.state = ReservationHeld
	e.sales.countHolder(r, 1)
}

// endReservation ends the reservation that owns g, whose token has ended.
func (e *engine) endReservation(g *grant, why EndReason, micros uint64) {
	r := e.sales.byToken[g.token]
	e.preserveReservation(r)
	e.sales.countHolder(r, -1)
	e.sales.remove(r)
	delete(e.sales.byToken, g.token)
	r.grant = nil

	if why == ByExpiry && e.table.leading {
		e.counts.Expiries++
	}
	missed := r.state == ReservationOffered && why == ByExpiry
	if missed && e.table.leading {
		e.counts.MissedOffers++
	}
	sem := e.sales.byNumber[r.semaphore]
	if sem == nil {
		return
	}
	if missed {
		sem.missed++
	}
	if micros > g.micros {
		sem.observeHold(time.Duration(micros-g.micros) * time.Microsecond)
	}
	if e.epoch != nil {
		e.epoch.review(sem)
	}
}

func (e *engine) applySemaphore(entry *saleEntry, micros uint64) bool {
	s := e.sales
	if s.allows(entry.op, entry.config) != nil {
		return false
	}
	s.changes++
	sem := s.semaphore(entry.config.name)
	switch {
	case sem == nil:
		sem = &semaphore{semaphoreConfig: *entry.config, number: s.changes}
		s.addSemaphore(sem)
	case entry.op == DeleteSemaphore:
		s.removeSemaphore(sem)
	default:
		sem.semaphoreConfig = *entry.config
	}
	if w, ok := e.table.witness.(SemaphoreWitness); ok {
		w.SemaphoreChanged(&SemaphoreEvent{Seq: s.changes, Op: entry.op, Semaphore: sem.view(), Note: entry.note, Next: e.table.rep.next, Micros: micros})
	}
	return true
}
