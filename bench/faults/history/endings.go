package history

import "slices"

// offersToMiss is how many offers a waiter that can be away must miss before it ends.
const offersToMiss = 3

// checkEnding checks that v did not end early, and that the responses agree on a cause that is possible.
func checkEnding(r *Report, v *reservation) {
	until := min(max(v.waitsUntil, v.heldUntil), v.deleted, v.removed)
	if v.ended != nil && v.ended.Return < until {
		r.add(ReservationLost, "%v, but %v cannot end before %v", v.ended, v.first, until)
	}
	var first *Request
	for _, q := range v.requests {
		if q.Cause == "" || q.Cause == Forgotten || !q.namesSerial() {
			continue
		}
		if first == nil {
			first = q
		}
		if q.Cause != first.Cause {
			r.add(WrongCause, "%v after %v", q, first)
		}
	}
	if first != nil && !v.mayHaveEnded(first) {
		r.add(WrongCause, "%v, created by %v", first, v.first)
	}
}

// mayHaveEnded reports whether the cause that q names can be true.
func (v *reservation) mayHaveEnded(q *Request) bool {
	seenHeld := len(v.grants) > 0
	switch q.Cause {
	case ByRelease:
		return v.deleted <= q.Return
	case ByRemoval:
		return v.removed <= q.Return
	case ByExpiry:
		return v.heldUntil <= q.Return // the response to its claim may have been lost
	case ByIdleness:
		polledRecently := slices.ContainsFunc(v.requests, func(p *Request) bool {
			return p.State == Waiting && p.Verb != Get && q.Return < p.Call+v.cart.Idle-lateness
		})
		return !seenHeld && !polledRecently
	case ByMiss:
		_, lapses := v.presences(nil) // a waiter that stays away misses no offer
		return !seenHeld && (!v.cart.mayBeAway() || lapses+len(v.promotions) >= offersToMiss)
	}
	return false
}

// notePurges takes note of the purges that can have ended v.
func (v *reservation) notePurges(purges []Purge) {
	for _, p := range purges {
		settled := p.Return
		if !p.Acknowledged {
			settled += lateness
		}
		mayHaveExisted := p.Semaphore == v.cart.Semaphore && v.cart.Since <= settled
		spared := !p.Holders && len(v.grants) > 0
		if mayHaveExisted && !spared {
			v.removed = min(v.removed, p.Call)
		}
	}
}

// checkPurges checks that v was neither granted nor kept after a purge that it preceded.
func checkPurges(r *Report, v *reservation, purges []Purge) {
	for _, p := range purges {
		covered := p.Acknowledged && p.Semaphore == v.cart.Semaphore && v.first.Return < p.Call
		if !covered {
			continue
		}
		if len(v.grants) > 0 && v.grants[0].at.From > p.Return {
			r.add(PurgeIgnored, "%v was granted in %v, after %+v", v.grants[0].seen, v.grants[0].at, p)
		}
		for _, q := range v.requests {
			stillWaits := q.State == Waiting && q.Call > p.Return+lateness
			stillInside := q.Call > p.Return && (q.State == Offered || (q.State == Held && p.Holders))
			if q.Serial == v.first.Serial && (stillWaits || stillInside) {
				r.add(PurgeIgnored, "%v after %+v", q, p)
				break
			}
		}
	}
}
