package clienttest

import "time"

// clock is the difference between the server's time and the test's.
type clock struct {
	frozen bool
	offset time.Duration // added to the time since the start; if frozen, it replaces that
}

// elapsed returns the table's time. mu is held.
func (s *Server) elapsed() time.Duration {
	if s.clock.frozen {
		return s.clock.offset
	}
	return time.Since(s.started) + s.clock.offset
}

// Now returns the time on the server's clock, for example to compute a semaphore's opening.
func (s *Server) Now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.started.Add(s.elapsed()).Round(0)
}

// Freeze stops the server's clock. From then on only Advance moves it, so a slow test sees the same as a fast one.
func (s *Server) Freeze() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock = clock{frozen: true, offset: s.elapsed()}
}

// Advance moves the server's clock forward, and returns when all that falls due has happened, in order: leases and offers
// expire, waiters idle out, and semaphores open and admit at their rate.
//
// The clocks of clients do not move, as if their processes were paused. A Hold through Server.Reservations checks its lease at
// once; other holders notice an expiry at their next request.
func (s *Server) Advance(d time.Duration) {
	s.tb.Helper()
	if d < 0 {
		s.tb.Errorf("clienttest: cannot advance the clock by %v", d)
		return
	}
	s.update(func(now time.Duration) {
		end := now + d
		for now < end {
			next, ok := s.table.Deadline()
			if !ok {
				next = end
			}
			now = min(max(next, now+time.Millisecond), end)
			s.advance(now)
		}
		s.clock.offset += d
		s.sales.disturb()
	})
}
