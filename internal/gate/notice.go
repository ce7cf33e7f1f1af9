package gate

import (
	"errors"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// freshNotices is how many waiters per watchInterval read the semaphore themselves. In a small room a change therefore shows in the
// very next response, and in a crowd it costs the server nothing more.
const freshNotices = 5

// notice is what the operator tells everyone who waits: the message, and that places are drawn.
type notice struct {
	latest  atomic.Pointer[reservation.Semaphore] // nil before the first reading; it outlasts an outage
	missing atomic.Bool                           // the server has no such semaphore; it outlasts an outage too
	reads   atomic.Int64                          // by waiters, since the last periodic one
}

// update takes a periodic reading of the semaphore.
func (n *notice) update(s reservation.Semaphore, err error) {
	if err == nil || errors.Is(err, reservation.ErrUnknownSemaphore) {
		n.missing.Store(err != nil)
	}
	if err != nil {
		n.reads.Store(freshNotices) // no waiter is to wait for a server that fails
		return
	}
	n.latest.Store(&s)
	n.reads.Store(0)
}

func (n *notice) mayRead() bool {
	return n.reads.Load() < freshNotices && n.reads.Add(1) <= freshNotices
}

// announce adds the notice to the place of someone who is not admitted.
func (r *room) announce(p place) place {
	if p.State == stateAdmitted {
		return p
	}
	if p.State != stateOutage && r.notice.mayRead() {
		if s, err := r.readSemaphore(); err == nil {
			r.notice.latest.Store(&s)
		}
	}
	s := r.notice.latest.Load()
	if s == nil {
		return p
	}
	pausedEarly := p.State == statePaused && p.Ahead == nil // positions are unknown before the opening
	p.Message = s.Message
	if p.State == stateCode && s.State == reservation.SemaphoreClosed {
		p.Reason = s.Reason
	}
	p.Drawn = s.Shuffle && (p.State == stateCountdown || pausedEarly)
	if p.State == stateFull && s.OpenAt.After(r.cfg.Now()) && s.State != reservation.SemaphoreClosed {
		p.OpensAt = s.OpenAt
		p.OpensIn = wholeSeconds(s.OpenAt.Sub(r.cfg.Now()))
	}
	return p
}

// awaitsDraw reports whether places will be drawn at an opening that lies ahead, by the latest reading.
func (r *room) awaitsDraw() bool {
	s := r.notice.latest.Load()
	return s != nil && s.Shuffle && s.OpenAt.After(r.cfg.Now())
}

// newcomer returns the place of a new ticket, from the latest reading.
func (n *notice) newcomer() place {
	p, s := unjoined, n.latest.Load()
	if s == nil {
		return p
	}
	p.Message = s.Message
	switch s.State {
	case reservation.SemaphoreClosed:
		p.State, p.Reason, p.PollAfter, p.Long = stateClosed, s.Reason, wholeSeconds(closedPoll), false
	case reservation.SemaphorePaused:
		p.State = statePaused
	case reservation.SemaphoreNotOpen:
		p.State = stateCountdown
	}
	return p
}
