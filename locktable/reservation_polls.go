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

// Idle waiters are found by a cyclic sweep, which needs neither a timer per reservation nor any work at a leader change.
const (
	sweepBatch    = 1024                   // reservations per step
	sweepInterval = 10 * time.Millisecond  // between steps: a million take 10 s
	sweepRest     = 250 * time.Millisecond // between cycles
)

// poll decides a request about a waiting reservation.
func (e *engine) poll(now time.Duration, q *ReservationRequest, r *reservation) {
	polls := q.Op == PutReservation || q.Op == WaitReservation
	switch sem := e.sales.byNumber[r.semaphore]; {
	case sem != nil && sem.mode == SemaphoreClosed:
		if polls {
			e.keepAlive(now, r, 0)
		}
		e.respond(q, Reservation{Serial: r.serial, Reason: sem.reason}, ErrClosed)
	case q.Op == RenewReservation:
		e.respond(q, Reservation{}, ErrNotHeld)
	case !polls:
		// A read records no advice, so it repeats the advice on record.
		v := e.viewWaiting(now, r)
		v.PollAfter = min(v.PollAfter, max((e.advisedPoll(r)-now).Truncate(time.Second), minPollAfter))
		q.Done(v, nil)
	case q.Park && !e.table.stopped:
		e.keepAlive(now, r, 0)
		e.epoch.park(q, r)
	default:
		v := e.viewWaiting(now, r)
		e.keepAlive(now, r, v.PollAfter)
		q.Done(v, nil)
	}
}

// keepAlive records a poll and the advice given. Earlier advice stands if it reaches further: another process may be following it.
func (e *engine) keepAlive(now time.Duration, r *reservation, pollAfter time.Duration) {
	if r.polled > e.table.born {
		pollAfter = max(pollAfter, e.advisedPoll(r)-now)
	}
	r.polled = now
	r.advice = uint16(millisUp(min(pollAfter, maxPollAfter)))
}

// longestAdvice is the highest PollAfter of r. Half the lease limit leaves time to claim an offer that the limit has capped.
func (e *engine) longestAdvice(r *reservation) time.Duration {
	return min(maxPollAfter, r.idle.duration()/2, e.table.limits.MaxReservationLease/2)
}

// advisedPoll returns when r was advised to poll next. Advice is not replicated, so a new leader assumes the longest.
func (e *engine) advisedPoll(r *reservation) time.Duration {
	if r.polled <= e.table.born {
		return e.table.born + e.longestAdvice(r)
	}
	return r.polled + millis(r.advice).duration()
}

// abandoned reports whether r, which waits, has not polled for its idle time.
func (e *engine) abandoned(now time.Duration, r *reservation) bool {
	return now-max(r.polled, e.table.born) >= r.idle.duration() && e.epoch.polls[r] == nil
}

// sweepAbandoned drops the abandoned waiters in the next batch of reservations.
func (e *engine) sweepAbandoned(now time.Duration) {
	s := e.epoch
	s.sweepAt = now + sweepInterval
	if len(e.table.batch) > 1 { // the log is behind
		return
	}
	n := 0
	for serial, r := range e.sales.bySerial.from(s.sweepFrom) {
		n++
		if n > sweepBatch {
			s.sweepFrom = serial
			return
		}
		if r.state == ReservationWaiting && !r.changing && e.abandoned(now, r) {
			e.proposeSale(dropEntry, &saleEntry{target: r}, nil)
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
