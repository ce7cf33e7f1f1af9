package eventloop

import (
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// wheel holds each session of a loop once, at the tick of its next time limit, or earlier: a limit that moves away leaves
// the session where it is, to be looked at in vain. So a limit costs nothing to push back, and a tick costs what is due.
type wheel struct {
	at    int // the tick that was last looked at
	ticks [wheelTicks]*session
}

// wheelTicks is above the ticks of the longest limit, so that what lies there is due when its tick comes.
const wheelTicks = 1024

const _ = uint(wheelTicks - int(quietTimeout/tickPeriod) - 1)

// add has a session looked at when due has come, if it is not due earlier anyway.
func (w *wheel) add(s *session, due time.Duration) {
	// Never in the list that advance is looking at, which would have no end: neither at its tick nor a whole wheel later. After a long
	// stop of the process the wheel is that far behind.
	tick := min(max(int((due+tickPeriod-1)/tickPeriod), w.at+1), w.at+wheelTicks-1)
	if s.tick != 0 {
		if s.tick <= tick {
			return
		}
		w.remove(s)
	}
	s.tick = tick
	head := &w.ticks[tick%wheelTicks]
	s.nextDue = *head
	if *head != nil {
		(*head).prevDue = s
	}
	*head = s
}

func (w *wheel) remove(s *session) {
	if s.tick == 0 {
		return
	}
	if s.prevDue != nil {
		s.prevDue.nextDue = s.nextDue
	} else {
		w.ticks[s.tick%wheelTicks] = s.nextDue
	}
	if s.nextDue != nil {
		s.nextDue.prevDue = s.prevDue
	}
	s.nextDue, s.prevDue, s.tick = nil, nil, 0
}

// advance looks at all sessions that are due by now.
func (w *wheel) advance(now time.Duration) {
	for last := int(now / tickPeriod); w.at < last; {
		w.at++
		for {
			// One by one from the head: looking at a session may remove others.
			s := w.ticks[w.at%wheelTicks]
			if s == nil {
				break
			}
			w.remove(s)
			if due, more := s.check(now); more {
				w.add(s, due)
			}
		}
	}
}

// check enforces the limits of a session's state; more: it is to be looked at again at due.
func (s *session) check(now time.Duration) (due time.Duration, more bool) {
	switch s.state {
	case opening, greeted:
		limit := s.opened + authTimeout
		if s.turned {
			limit = s.opened + turnTimeout
		}
		if now >= limit {
			s.failed(failedTimeout)
			s.drop()
			return 0, false
		}
		if s.pre.refuseAt > 0 {
			return s.checkRefusal(now)
		}
		if s.pre.heldUntil > 0 && now >= s.pre.heldUntil {
			s.greet()
		}
		if s.state == opening && s.pre.heldUntil > 0 {
			limit = min(limit, s.pre.heldUntil)
		}
		return limit, s.state != gone
	case authenticated:
		return s.checkServing(now)
	case faulted:
		if now >= s.deadline {
			s.left()
		}
		return s.deadline, s.state != gone
	case lingering:
		if now >= s.deadline {
			s.drop()
		}
		return s.deadline, s.state != gone
	}
	return 0, false
}

func (s *session) checkRefusal(now time.Duration) (due time.Duration, more bool) {
	if now < s.pre.refuseAt {
		return s.pre.refuseAt, true
	}
	s.end(s.wire.AppendRefused(nil))
	return s.deadline, s.state != gone
}

func (s *session) checkServing(now time.Duration) (due time.Duration, more bool) {
	due = s.lastWrite + quietTimeout
	if now >= due {
		s.l.keepAlive(s)
		s.lastWrite = now // a wire without a keep-alive is looked at as seldom
		due = now + quietTimeout
	}
	if s.state == authenticated && s.frameStart > 0 {
		limit := s.frameStart + frameTimeout
		if now >= limit {
			s.fault(codec.BadRequest, s.kept.B[s.at:])
			return s.deadline, s.state != gone
		}
		due = min(due, limit)
	}
	if s.state != authenticated {
		due = s.deadline
	}
	return due, s.state != gone
}

// keepAlive has s get its keep-alive soon: thousands may be due in one tick, since something was written to all of them at once.
func (l *loop) keepAlive(s *session) {
	if l.quiet = append(l.quiet, s.id); len(l.quiet) == 1 {
		l.runLater(&l.keeper, writesPause, l.keeps)
	}
}

// keepAlives writes to the next of them.
func (l *loop) keepAlives() {
	n := min(len(l.quiet), writesPerRun)
	for _, id := range l.quiet[:n] {
		if s := l.find(id); s != nil && s.stall == nil {
			s.write(s.wire.AppendKeepAlive(nil), 0)
		}
	}
	if l.quiet = l.quiet[n:]; len(l.quiet) > 0 {
		l.runLater(&l.keeper, writesPause, l.keeps)
	} else {
		l.quiet = nil
	}
}
