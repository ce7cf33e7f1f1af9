package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// declaredDead counts the connections that the broker has closed for their silence.
func (s *stage) declaredDead() (n int) {
	synctest.Wait()
	s.telling.Lock()
	defer s.telling.Unlock()
	for _, e := range s.told {
		if e.What == Disconnected && errors.Is(e.Err, errUnanswered) {
			n++
		}
	}
	return n
}

// stallAfter has the broker's clock jump after d, so that its next alarm runs late, as in a process that got no processor.
func (s *stage) stallAfter(d, stall time.Duration) {
	time.AfterFunc(d, func() { s.slept.Add(int64(stall)) })
}

// After a stall, an alarm may run before the reader has taken a reply that came in time. Here the reply comes just after the alarm.
func TestStalledProcessKeepsItsConnections(t *testing.T) {
	const unread = 50 * time.Millisecond
	for _, c := range []struct {
		request, reply string
		limit          time.Duration
	}{
		{"acquire", "granted", silenceLimit},
		{"release", "released", releaseRetry},
		{"extend", "extended", releaseRetry},
	} {
		for stall, want := range map[time.Duration]int{0: 1, time.Second: 0, 2 * time.Second: 0} {
			placed(t, "a:1", "hello", func(s *stage) {
				s.ready()
				ticket := s.hold("held")
				s.do(fmt.Sprintf("on %s: delay %v; %s", c.request, c.limit+unread, c.reply))
				s.stallAfter(time.Millisecond, stall)
				switch c.request {
				case "acquire":
					s.hold("k", Wait(time.Minute))
				case "release":
					s.is(ticket.Release(background))
				case "extend":
					s.is(ticket.Extend(background))
				}
				if n := s.declaredDead(); n != want {
					s.Errorf("%s, stall of %v: %d connections closed, want %d", c.request, stall, n, want)
				}
			})
		}
	}
}

func TestLongStallEndsAReleaseButNotItsConnection(t *testing.T) {
	placed(t, "a:1", "on release: delay 1750ms; released", func(s *stage) {
		s.ready()
		ticket := s.hold("k")
		s.stallAfter(time.Millisecond, 2*releaseLimit)
		s.is(ticket.Release(background), ErrReleaseUnconfirmed)
		s.pass(time.Second)
		if n := s.declaredDead(); n != 0 {
			s.Errorf("%d connections closed, want none", n)
		}
	})
}

// A stall outlasts a request on a dead connection. The next request about that token waits for the same answer.
func TestDeadServerIsDetectedAfterALongStall(t *testing.T) {
	for _, request := range []string{"release", "extend"} {
		placed(t, "a:1,b:1", namedLeader, func(s *stage) {
			s.ready()
			ticket := s.hold("k", Lease(250*time.Second))
			call := ticket.Release
			if request == "extend" {
				call = ticket.Extend
			}
			s.do("a:1> on " + request + ": silence")
			s.stallAfter(time.Millisecond, 2*releaseLimit)
			if call(background) == nil {
				s.Fatalf("%s was confirmed by a silent server", request)
			}
			err := call(background)
			if n := s.declaredDead(); err != nil || n != 1 {
				s.Errorf("second %s: error %v, and %d connections closed; want none, and 1", request, err, n)
			}
		})
	}
}

func TestStallLeavesABurstOfCancellationsDefinite(t *testing.T) {
	placed(t, "a:1,b:1", namedLeader+"on acquire always: queued", func(s *stage) {
		ctx, cancel := context.WithCancel(background)
		calls := s.crowd(ctx, 2*acquireWindow)
		s.pass(time.Second)
		s.do("forget")
		s.do(fmt.Sprintf("on acquire x%d: delay %v; timeout", acquireWindow, callOffLimit+stallGrace/2))
		s.stallAfter(time.Millisecond, time.Minute)
		cancel()
		for _, call := range calls {
			s.is((<-call).err, ErrCanceled)
		}
	})
}

func TestDeadServerIsDetectedWhileTheProcessKeepsStalling(t *testing.T) {
	placed(t, "a:1", "hello\non acquire: silence", func(s *stage) {
		s.ready()
		const limit = silenceLimit + maxExcuses*stallGrace
		for at := stallGrace / 2; at < 2*limit; at += stallGrace {
			s.stallAfter(at, time.Second)
		}
		o := <-s.start(background, "k", Wait(time.Hour), Lease(250*time.Second))
		s.is(o.err)
		if n := s.declaredDead(); n != 1 || o.took != limit {
			s.Errorf("%d connections closed, and a grant after %v; want 1, and %v", n, o.took, limit)
		}
	})
}
