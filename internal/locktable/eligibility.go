package locktable

import "math"

// newcomer ranks behind everyone who waits.
var newcomer = rank{math.MaxUint64, math.MaxUint64}

// rankOfSerial ranks a reservation among all who want a key. With order 0, it precedes a connected waiter that presents the same place.
func rankOfSerial(serial uint64) rank { return rank{place: serial} }

// eligible is the one rule for who may be granted a key: there is no grace period, the key is free once the entries in flight
// commit, and neither a connected waiter nor a reservation is ahead or about to return. k is nil if the key is not active.
func (t *Table) eligible(name []byte, k *key, at rank) bool {
	return t.freeFor(k, at) && !t.engine.ahead(name, at) // last, because it alone hashes the name
}

// freeFor is eligible without regard to reservations.
func (t *Table) freeFor(k *key, at rank) bool {
	taken := k != nil && !k.free()
	waiterAhead := k != nil && k.first() != nil && k.first().rank().less(at)
	aboutToReturn := t.returns.holdsBack(at)
	return !t.grace && !taken && !waiterAhead && !aboutToReturn
}

// grantable reports whether w is the first waiter of all its keys, and eligible for them. A key that has skipped w may go to another.
func (t *Table) grantable(w *waiter) bool {
	for l := range w.links {
		if l.key.first() != w || !t.eligible(l.key.name, l.key, w.rank()) {
			return false
		}
	}
	return true
}

// reservationAhead reports whether a reservation has a prior claim to a key. head selects the first waiter that counts.
func (e *engine) reservationAhead(name []byte, at rank, head func(*keyQueue) *reservation) bool {
	plan := e.epoch.keyPlans[string(name)]
	var first *reservation
	if queue := e.sales.keyQueues[string(name)]; queue != nil {
		first = head(queue)
	}
	arrivingAhead := len(plan.arriving) > 0 && rankOfSerial(plan.arriving[0]).less(at)
	waitingAhead := first != nil && rankOfSerial(first.serial).less(at)
	return plan.granting || arrivingAhead || waitingAhead
}

// firstSettled returns the first waiter without an entry in flight, or nil. Such an entry is a grant, which its keyPlan shows, or
// a departure. A reservation's offer may follow a departure in the log, because it is not done unless its reservation is next by then.
func (q *keyQueue) firstSettled() *reservation {
	for r := range q.from(listKey{}) {
		if !r.changing {
			return r
		}
	}
	return nil
}
