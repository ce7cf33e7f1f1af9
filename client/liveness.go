package client

import "time"

const (
	// silenceLimit is how long a server may leave a resumable acquire unacknowledged without answering anything else. The
	// connection is then closed, and its waiters resume on another.
	silenceLimit = 2 * time.Second
	// probeInterval is how long a connection with waiters may be idle before one of them is sent again as a probe.
	probeInterval = 5 * time.Second
)

// watch makes sure that checkLiveness runs within d. mu is held.
func (s *session) watch(now instant, d time.Duration) {
	if s.checkAt == 0 || now+d < s.checkAt {
		s.checkAt = now + d
		s.watchdog.Reset(d)
	}
}

// checkLiveness detects a server that has stopped responding, at the cost of one timer and one probe per connection however
// many acquires wait on it.
func (s *session) checkLiveness() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	quiet := now - s.quietSince
	s.checkAt = 0
	switch {
	case s.ended:
	case s.inFlight > 0 && quiet >= silenceLimit:
		s.end(errUnanswered)
	case s.inFlight > 0:
		s.watch(now, silenceLimit-quiet)
	case quiet < probeInterval:
		s.watch(now, probeInterval-quiet)
	default:
		probed := s.probe()
		if probed {
			s.watch(now, probeInterval)
		}
	}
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
