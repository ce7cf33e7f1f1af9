package locktable

import "math"

// position orders all who want a key. A reservation has its serial as place and order 0, so it precedes a connected waiter that
// presents the same place.
type position struct{ place, order uint64 }

// newcomer is behind everyone who waits.
var newcomer = position{math.MaxUint64, math.MaxUint64}

func (p position) before(q position) bool {
	return p.place < q.place || p.place == q.place && p.order < q.order
}

// eligible is the one rule for who may be granted a key: there is no grace period, the key is free once the entries in flight
// commit, and neither a connected waiter nor a reservation is ahead or about to return. k is nil if the key is not active.
func (t *Table) eligible(name []byte, k *key, at position) bool {
	if t.grace || t.returns.holdsBack(at) || k != nil && (!k.free() || k.head != nil && (position{k.head.place, k.head.order}).before(at)) {
		return false
	}
	return t.selling == nil || !t.reservationAhead(name, at)
}

// grantable reports whether w is eligible for all its keys.
func (t *Table) grantable(w *waiter) bool {
	for l := range w.links {
		if !t.eligible(l.key.name, l.key, position{w.place, w.order}) {
			return false
		}
	}
	return true
}

func (t *Table) reservationAhead(name []byte, at position) bool {
	if p := t.selling.keyPlans[string(name)]; p.granting || len(p.arriving) > 0 && (position{place: p.arriving[0]}).before(at) {
		return true
	}
	q := t.sales.keyQueues[string(name)]
	return q != nil && position{place: q.first().serial}.before(at)
}
