package client

import "time"

const (
	// silenceLimit is how long a server may leave a resumable acquire unacknowledged without answering anything else. The
	// connection is then closed, and its waiters resume on another.
	silenceLimit = 2 * time.Second
	// probeInterval is how long a connection with waiters may be idle before one of them is sent again as a probe.
	probeInterval = 5 * time.Second
	// stallLimit is how late an alarm may run before the process counts as stalled. A reply may then lie unread, so a silent server
	// gets stallGrace more, up to maxExcuses times in a row.
	stallLimit = 25 * time.Millisecond
	stallGrace = 100 * time.Millisecond
	maxExcuses = 10
)

// check implements checker. It detects a server that has stopped responding, at the cost of one alarm and one probe per connection
// however many acquires wait on it.
func (s *session) check(b *Broker, now instant) {
	quiet := now - s.quietSince
	switch {
	case s.inFlight > 0 && quiet < silenceLimit:
		b.checkBy(&s.alarm, s.quietSince+silenceLimit)
	case s.inFlight > 0 && s.excuse(now):
		b.checkBy(&s.alarm, s.excusedUntil)
	case s.inFlight > 0:
		s.end(errUnanswered)
	case quiet < probeInterval:
		b.checkBy(&s.alarm, s.quietSince+probeInterval)
	default:
		probed := s.probe()
		if probed {
			b.checkBy(&s.alarm, now+probeInterval)
		}
	}
}

// excuse reports whether a silence may be due to a stall of this process. If so, the server has until excusedUntil. The limit is a
// count and not a time, so that the reader gets its turns however long the stalls are. mu is held.
func (s *session) excuse(now instant) bool {
	stalled := s.dispatcher.stalledAt != 0 && now < s.dispatcher.stalledAt+stallGrace
	if stalled && now >= s.excusedUntil && s.excuses < maxExcuses {
		s.excuses++
		s.excusedUntil = now + stallGrace
	}
	return now < s.excusedUntil
}

// probe sends any one of the session's waiters again, and reports whether it has one. mu is held.
func (s *session) probe() bool {
	for _, r := range s.acquires {
		if r.session == s && r.joined && !r.over {
			s.resend(r)
			return true
		}
	}
	return false
}

// resend repeats an acquire on the connection where it waits. mu is held.
func (s *session) resend(r *request) {
	if !r.queued {
		s.enqueue(r)
		s.ring()
	}
}
