package locktable

import "math"

// newcomer ranks behind everyone who waits.
var newcomer = rank{math.MaxUint64, math.MaxUint64}

// rankOfSerial ranks a reservation among all who want a key. With order 0, it precedes a connected waiter that presents the same place.
func rankOfSerial(serial uint64) rank { return rank{place: serial} }

// eligible is the one rule for who may be granted a key: there is no grace period, the key is free once the entries in flight
// commit, and neither a connected waiter nor a reservation is ahead or about to return. k is nil if the key is not active.
func (t *Table) eligible(name []byte, k *key, at rank) bool {
	taken := k != nil && !k.free()
	waiterAhead := k != nil && k.waitlist.head != nil && k.waitlist.head.rank().less(at)
	aboutToReturn := t.returns.holdsBack(at)
	if t.grace || taken || waiterAhead || aboutToReturn {
		return false
	}
	return !t.engine.ahead(name, at) // last, because it alone hashes the name
}

// grantable reports whether w is eligible for all its keys.
func (t *Table) grantable(w *waiter) bool {
	for l := range w.links {
		if !t.eligible(l.key.name, l.key, w.rank()) {
			return false
		}
	}
	return true
}

func (e *engine) reservationAhead(name []byte, at rank) bool {
	plan := e.epoch.keyPlans[string(name)]
	queue := e.sales.keyQueues[string(name)]
	arrivingAhead := len(plan.arriving) > 0 && rankOfSerial(plan.arriving[0]).less(at)
	waitingAhead := queue != nil && rankOfSerial(queue.first().serial).less(at)
	return plan.granting || arrivingAhead || waitingAhead
}
