package locktable

import "time"

// An absent waiter of a semaphore is passed over, costs nothing, and keeps its rank. The leader alone knows when a waiter is expected.
// Being away is replicated, and the sweep sets overdue waiters away wherever they stand. Otherwise a new leader, which must assume that
// everyone else is present, would offer its permits to those who have left.

// mayBeAway reports whether r is passed over when it is absent. Queues of keys and waiting lists keep strict order.
func (r *reservation) mayBeAway() bool { return r.semaphore != 0 && r.idle.duration() <= MaxAwayIdle }

// tracksPresence reports whether the rules of absence apply to r.
func (e *engine) tracksPresence(r *reservation) bool {
	return e.epoch != nil && r.mayBeAway()
}

// longestGap is the longest time between two requests of r that the leader expects to see again.
func (r *reservation) longestGap() time.Duration { return min(maxPollAfter, r.idle.duration()) }

// expected returns when the next request of r is due. That is not replicated, so a new leader assumes the longest.
func (e *engine) expected(now time.Duration, r *reservation) time.Duration {
	from, within := r.seen, millis(r.advice).duration()
	if r.seen <= e.table.born {
		from, within = e.table.born, e.longestAdvice(r)
		if e.tracksPresence(r) {
			within = r.longestGap()
		}
	}
	return from + within + e.table.uptime.pausedSince(from, now)
}

// expect records that r is present now, and due again within that time. An earlier expectation stands if it reaches further:
// another process may be following it. Only the assumption of a new leader about a waiter in strict order is replaced.
func (e *engine) expect(now time.Duration, r *reservation, within time.Duration) {
	if r.seen > e.table.born || e.tracksPresence(r) {
		within = max(within, e.expected(now, r)-now)
	}
	r.seen = now
	r.advice = uint16(millisUp(min(within, maxPollAfter)))
}

// noteRequest measures the gap before q, once however often q is decided. A hidden tab polls far less often than it is advised to,
// so its own gap predicts its next request. A waiter whose gap no offer could cover stays overdue, or it would miss offer after offer.
// So does one that was already away when this leader began, because its gap is unknown.
func (e *engine) noteRequest(now time.Duration, q *ReservationRequest, r *reservation) {
	if r.state == ReservationHeld {
		r.seen = now
		return
	}
	if q.noted || !e.tracksPresence(r) {
		return
	}
	gap := now - max(r.seen, e.table.born)
	if e.epoch.isParked(r) {
		gap = 0
	}
	tooLong := gap-e.table.uptime.pausedSince(now-gap, now) > maxPollAfter+r.claim.duration()
	if r.seen <= e.table.born {
		tooLong = tooLong || r.away
		gap = r.longestGap()
	}
	r.erratic = tooLong && !q.isLongPoll()
	q.noted = true
	q.gap = min(gap, r.longestGap())
	e.expect(now, r, q.gap)
}

// overdue reports whether r, which waits, is to be passed over.
func (e *engine) overdue(now time.Duration, r *reservation) bool {
	if !e.tracksPresence(r) {
		return false
	}
	erratic := r.erratic && r.seen > e.table.born
	late := now > e.expected(now, r)+r.claim.duration()
	absent := erratic || late
	return absent && !e.epoch.isParked(r)
}

func (e *engine) applyAway(r *reservation, micros uint64) bool {
	if r.away || !r.mayBeAway() {
		return false
	}
	sem := e.sales.byNumber[r.semaphore]
	sem.pace.observeLeaver(micros, sem.queue.size)
	if e.sales.isNext(r) {
		sem.pace.passedAtHead++
	}
	e.sales.dequeue(r)
	r.away = true
	e.recordDeparture(r, micros)
	e.sales.enqueue(r)
	e.funnelOf(r).PassedOver++
	return true
}

func (e *engine) applyBack(r *reservation, micros uint64) bool {
	if !r.away {
		return false
	}
	sem := e.sales.byNumber[r.semaphore]
	sem.pace.observeReturn(micros, sem.queue.size)
	e.sales.dequeue(r)
	r.away = false
	e.recordReturn(r, micros)
	if planting && planted(rankLost, faultEvery-1) {
		r.promoted, r.lot = true, firstSerialRank+e.sales.lastSerial+1
	}
	e.sales.enqueue(r)
	return true
}
