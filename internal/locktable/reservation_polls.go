package locktable

import (
	"slices"
	"time"
)

// Bounds of Reservation.PollAfter. A short idle time or lease limit lowers both.
const (
	minPollAfter = time.Second
	maxPollAfter = time.Minute
)

// Idle and overdue waiters are found by a cyclic sweep, which needs neither a timer per reservation nor any work at a leader change.
const (
	sweepBatch    = 1024                   // reservations per step
	sweepInterval = 10 * time.Millisecond  // between steps: a million take 10 s
	sweepRest     = 250 * time.Millisecond // between cycles
	sweepInFlight = ownEntriesInFlight / 2 // unresolved entries at which it sets nobody away, so that offers find room
)

// poll decides a put, wait, get or renewal of a waiting reservation.
func (e *engine) poll(now time.Duration, q *ReservationRequest, r *reservation) {
	if q.polls() {
		e.keepAlive(now, r, 0)
	}
	switch sem := e.sales.byNumber[r.semaphore]; {
	case r.away && !r.erratic:
		e.propose(backEntry, &saleEntry{target: r, back: r.queueKey()})
		e.await(q)
	case sem != nil && sem.mode == SemaphoreClosed:
		e.respond(q, Reservation{Serial: r.serial, Semaphore: sem.name, Reason: sem.closingReason()}, ErrClosed)
	case q.Op == RenewReservation:
		e.respond(q, Reservation{}, ErrNotHeld)
	case q.isLongPoll() && !e.table.stopped:
		e.epoch.park(q, r)
	case q.Leave && !q.Park:
		e.deleteReservation(q, r)
	default:
		q.Done(e.advise(now, q, r), nil)
	}
}

// polls reports whether q keeps a waiter from idling out.
func (q *ReservationRequest) polls() bool { return q.Op == PutReservation || q.Op == WaitReservation }

func (q *ReservationRequest) isLongPoll() bool { return q.Park && q.polls() }

// advise describes r to q, and records the advice. If q does not show that r is present, it repeats the advice on record instead.
func (e *engine) advise(now time.Duration, q *ReservationRequest, r *reservation) Reservation {
	v := e.viewWaiting(now, r)
	if q.polls() || e.tracksPresence(r) {
		e.expect(now, r, max(v.PollAfter, q.gap))
		return v
	}
	onRecord := (e.expected(now, r) - now).Truncate(time.Second)
	v.PollAfter = min(v.PollAfter, max(onRecord, minPollAfter))
	return v
}

// keepAlive records a poll, and that the next is due within that time.
func (e *engine) keepAlive(now time.Duration, r *reservation, within time.Duration) {
	r.polled = now
	e.expect(now, r, within)
}

// longestAdvice is the highest PollAfter of r. Half the lease limit leaves time to claim an offer that the limit has capped.
func (e *engine) longestAdvice(r *reservation) time.Duration {
	return min(maxPollAfter, r.idle.duration()/2, e.table.limits.MaxReservationLease/2)
}

// abandoned reports whether r, which waits, has not polled for its idle time.
func (e *engine) abandoned(now time.Duration, r *reservation) bool {
	polled := max(r.polled, e.table.born)
	silence := now - polled - e.table.uptime.pausedSince(polled, now)
	return silence >= r.idle.duration() && !e.epoch.isParked(r)
}

// sweepAbandoned drops the abandoned waiters in the next batch of reservations, and sets the overdue ones away.
func (e *engine) sweepAbandoned(now time.Duration) {
	s := e.epoch
	s.sweepAt = now + sweepInterval
	if len(e.table.batch) > 1 { // the log is behind
		return
	}
	n := 0
	for r := range e.sales.bySerial.from(listKey{rank: s.sweepFrom}) {
		n++
		if n > sweepBatch {
			s.sweepFrom = r.serial
			return
		}
		switch {
		case r.state != ReservationWaiting || r.changing:
		case e.abandoned(now, r):
			e.proposeOwn(dropEntry, &saleEntry{target: r, ending: EndedIdle})
		case r.away || !e.overdue(now, r) || e.sales.isPurged(r):
		case s.ownEntries >= sweepInFlight:
			s.sweepFrom = r.serial
			return
		default:
			e.proposeOwn(awayEntry, &saleEntry{target: r})
		}
	}
	s.sweepAt, s.sweepFrom = now+sweepRest, 0
}

// Unpark ends a long poll: q is answered as if Park had not been set. It does nothing once q is answered.
func (t *Table) Unpark(now time.Duration, q *ReservationRequest) {
	q.Park = false
	r, s := q.parkedOn, t.engine.epoch
	if r == nil {
		return
	}
	i := slices.Index(s.polls[r], q)
	s.polls[r] = slices.Delete(s.polls[r], i, i+1)
	if len(s.polls[r]) == 0 {
		delete(s.polls, r)
	}
	t.engine.keepAlive(now, r, 0)
	s.wakePoll(q)
	t.engine.serveSales(now)
}

// Interrupt is Unpark for a long poll whose time has not run out. The reservation keeps its place, even if q has Leave.
func (t *Table) Interrupt(now time.Duration, q *ReservationRequest) {
	q.Leave = false
	t.Unpark(now, q)
}

func (s *salesEpoch) isParked(r *reservation) bool { return s.polls[r] != nil }

func (s *salesEpoch) park(q *ReservationRequest, r *reservation) {
	q.pinned, q.parkedOn, q.parkedAt = r.serial, r, len(s.parked)
	s.parked = append(s.parked, q)
	s.polls[r] = append(s.polls[r], q)
}

func (s *salesEpoch) wakePoll(q *ReservationRequest) {
	s.parked[len(s.parked)-1].parkedAt = q.parkedAt
	s.parked = swapOut(s.parked, q.parkedAt)
	q.parkedOn = nil
	s.undecided = append(s.undecided, q)
}

// wakePolls has the long polls of r decided again.
func (s *salesEpoch) wakePolls(r *reservation) {
	for _, q := range s.polls[r] {
		s.wakePoll(q)
	}
	delete(s.polls, r)
}

// dismissPolls answers all long polls when this node stops serving, and advises a prompt retry.
func (e *engine) dismissPolls(now time.Duration) {
	s := e.epoch
	for _, q := range s.parked {
		v := e.viewWaiting(now, q.parkedOn)
		v.PollAfter = min(v.PollAfter, minPollAfter)
		e.keepAlive(now, q.parkedOn, v.PollAfter)
		q.parkedOn = nil
		q.Done(v, nil)
	}
	s.parked = nil
	clear(s.polls)
}
