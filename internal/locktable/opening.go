package locktable

import "time"

// Before an opening, a large crowd is told to poll seldom, so its first waiters may hear of their
// offers a minute late. A buyer who reloads hears at once, and would enter ahead of them. Until the
// hints of the countdown have run out, the queue therefore stops at each waiter that has not asked
// since the opening. The end of a closing counts as an opening; a pause keeps short hints at the front.
// A closed door is polled seldom by a crowd of any size, so after a closing a small one is waited for too.

// openingSlack is how late a waiter may hear of its offer without the queue stopping for it.
const openingSlack = 2 * time.Second

// opening is a semaphore's latest opening. Every member derives it from the entries that it applies,
// so a new leader has it. It only delays a leader's offers, and so members need not agree on it.
type opening struct {
	at             uint64        // microseconds since 1970
	wait           time.Duration // for how long after that the queue waits; 0 once a grant has followed it
	oldHintsEnd    uint64        // when the hints have run out that were given for a later opening, or none
	closedHintsEnd uint64        // the same for the hints of a closed door
	lastSerial     uint64        // reservations above it were made after the opening, and so know of it
}

// openingWait is the leader's wait for the crowd, on its own clock, which is never stepped.
type openingWait struct {
	from, until time.Duration
	stoppedAt   uint64 // the serial of the waiter that the queue last stopped for
	resumedBy   uint64 // that of the last one to end a stop, possibly before the clock had moved
}

// crowdSpread is the shortest hint of a countdown. It spreads the polls of the whole queue.
func (s *semaphore) crowdSpread() time.Duration {
	return min(roundUp(estimate(s.queue.size, pollSpacing), time.Second), maxPollAfter)
}

// noteOpening records that s has opened at micros, for the crowd that is in its queue.
func (s *semaphore) noteOpening(micros, lastSerial uint64) {
	o := &s.opening
	o.at = micros
	o.lastSerial = lastSerial
	hintsLeft := elapsed(micros, o.closedHintsEnd)
	if spread := s.crowdSpread(); spread > openingSlack {
		hintsLeft = max(hintsLeft, spread, elapsed(micros, o.oldHintsEnd))
	}
	o.wait = max(min(hintsLeft, maxPollAfter)-openingSlack, 0)
}

// noteGrant keeps a later leader from repeating a wait that is over.
func (o *opening) noteGrant(micros uint64) {
	if elapsed(o.at, micros) >= o.wait {
		o.wait = 0
	}
}

// followOpening is called after an entry that was proposed at micros has changed the controls of sem.
func (e *engine) followOpening(sem *semaphore, before *semaphoreConfig, micros uint64) {
	reopened := before.mode == SemaphoreClosed && sem.mode != SemaphoreClosed
	broughtForward := !before.opened && sem.openAt < before.openAt
	hintsEnd := micros + uint64(maxPollAfter.Microseconds())
	if broughtForward && sem.waiting() > 0 {
		sem.opening.oldHintsEnd = hintsEnd
	}
	if reopened && sem.waiting() > 0 {
		sem.opening.closedHintsEnd = hintsEnd
	}
	if sem.opened && (reopened || !before.opened) {
		sem.noteOpening(micros, e.sales.lastSerial)
		sem.openingWait = openingWait{from: e.table.now, until: e.table.now + sem.opening.wait}
	}
}

// inheritOpening starts an unfinished wait again: a new leader does not know who has asked, and polls
// may have failed meanwhile. It still ends within the longest hint of the opening.
func (e *engine) inheritOpening(sem *semaphore) {
	born := e.table.born
	age := elapsed(sem.opening.at, e.table.micros(born))
	left := min(sem.opening.wait, maxPollAfter-openingSlack-age)
	sem.openingWait = openingWait{from: born, until: born + left}
}

// openingLeft returns for how long the queue of sem may still stop for its first waiter.
func (e *engine) openingLeft(now time.Duration, sem *semaphore) time.Duration {
	if e.epoch == nil || sem.state() != SemaphoreOpen || now >= sem.openingWait.until {
		return 0
	}
	if sem.queue.size == 0 || sem.queue.first().serial > sem.opening.lastSerial {
		return 0
	}
	return sem.openingWait.until - now
}

// stopsFor reports whether the queue must wait for r, which is next, to hear of the opening.
func (e *engine) stopsFor(now time.Duration, sem *semaphore, r *reservation) bool {
	if now >= sem.openingWait.until || r.serial > sem.opening.lastSerial || r.changing || !e.tracksPresence(r) {
		return false
	}
	hasHeard := r.seen > sem.openingWait.from || r.serial == sem.openingWait.resumedBy || e.epoch.claimsAtOnce(r)
	return !hasHeard && !e.overdue(now, r)
}

// hasStoppedFor reports whether the queue of r has stopped until r asks.
func (e *engine) hasStoppedFor(r *reservation) bool {
	if r.state != ReservationWaiting || r.semaphore == 0 {
		return false
	}
	return e.sales.byNumber[r.semaphore].openingWait.stoppedAt == r.serial
}

// resumeQueue handles a request of the waiter that the queue has stopped for. q is decided again
// after the queue has moved, and so finds its offer.
func (e *engine) resumeQueue(q *ReservationRequest, r *reservation) {
	sem := e.sales.byNumber[r.semaphore]
	sem.openingWait.resumedBy = r.serial
	sem.openingWait.stoppedAt = 0
	e.epoch.review(sem)
	e.await(q)
}

// openingSpacing is the least advised time per waiter ahead during the wait. It is that of a queue
// that stands still, unless the rate would then reach a waiter before its next poll.
func (s *semaphore) openingSpacing() time.Duration {
	if s.rate.Grants == 0 {
		return standingSpacing
	}
	return min(max(s.admissionInterval(), pollSpacing), standingSpacing)
}

// timeToTurn is the eta of sem, with what is left of the wait at its opening.
func (e *engine) timeToTurn(now time.Duration, sem *semaphore, ahead int) time.Duration {
	eta := sem.eta(ahead)
	if eta == 0 {
		return 0
	}
	return eta + e.openingLeft(now, sem)
}
