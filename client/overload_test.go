package client

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// leavesAfter makes a call that times out with its context, and returns how long it stayed in the queue.
func (s *stage) leavesAfter(key string, patience time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(background, patience)
	defer cancel()
	s.do("on acquire " + key + ": queued")
	o := <-s.start(ctx, key)
	s.is(o.err, ErrTimeout, context.DeadlineExceeded)
	if o.took != patience {
		s.Errorf("returned after %v, want %v", o.took, patience)
	}
	frames := s.saw("a:1", "acquire", "join")
	frames = frames[len(frames)-2:]
	return time.Duration(frames[1].Millis-frames[0].Millis) * time.Millisecond
}

// A grant in the last moment of a context is of use to a lone caller. Under overload, all grants would come at such a moment.
func TestCallsLeaveBeforeTheirContextEndsOnlyUnderOverload(t *testing.T) {
	for _, c := range []struct {
		timeouts               int
		pause, patience, leave time.Duration
	}{
		{20, 0, time.Second, time.Second},
		{21, 0, time.Second, 800 * time.Millisecond},
		{21, 0, 3 * time.Second, 2800 * time.Millisecond},
		{21, 0, 100 * time.Millisecond, 80 * time.Millisecond},
		{200, 1900 * time.Millisecond, time.Second, 800 * time.Millisecond},
		{200, 2 * time.Second, time.Second, time.Second},
	} {
		placed(t, "a:1,b:1", namedLeader+"on acquire always: queued", func(s *stage) {
			others, cancel := context.WithTimeout(background, time.Second)
			defer cancel()
			s.crowd(others, c.timeouts)
			s.pass(time.Second / 2)
			s.do("forget")
			s.do("on acquire k always: timeout")
			s.pass(time.Second/2 + c.pause)
			synctest.Wait()
			s.do("forget")
			if left := s.leavesAfter("k", c.patience); left != c.leave {
				s.Errorf("%+v: left the queue after %v", c, left)
			}
		})
	}
}

func TestOverloadLastsWhileTimeoutsGoOnAndCountsBoundedKeys(t *testing.T) {
	o := overloads{until: map[string]instant{}}
	overloaded := func(key string, now instant) bool { return o.affect(&request{key: key}, now) }
	for now := time.Duration(0); now < 10*time.Second; now += 25 * time.Millisecond {
		o.add([]string{"a", "hot"}, timeoutWeight, now)
		for i := range 2 * maxCountedKeys / 40 {
			o.add([]string{fmt.Sprint(now, i)}, timeoutWeight, now)
		}
		if now > 2*time.Second && !overloaded("hot", now) {
			t.Fatalf("40 timeouts a second are no overload at %v", now)
		}
		if overloaded("quiet", now) || len(o.until) > maxCountedKeys {
			t.Fatalf("a key without timeouts is overloaded, or %d keys are too many", len(o.until))
		}
	}
	o.add([]string{"hot"}, timeoutWeight, time.Minute)
	if len(o.until) != 1 {
		t.Errorf("%d keys are counted after a quiet minute, want 1", len(o.until))
	}
}

func TestALateGrantCountsOnlyIfItsContextRunsOutBeforeTheRelease(t *testing.T) {
	for _, c := range []struct {
		delay      string
		work       time.Duration
		overloaded bool
	}{
		{"990ms", 20 * time.Millisecond, false},
		{"995ms", time.Millisecond, false},
		{"995ms", 20 * time.Millisecond, true},
	} {
		placed(t, "a:1", namedLeader+"on acquire always: delay "+c.delay+"; granted", func(s *stage) {
			s.ready()
			ctx, cancel := context.WithTimeout(background, time.Second)
			defer cancel()
			var tickets []*Ticket
			for _, call := range s.crowd(ctx, 30) {
				o := <-call
				s.is(o.err)
				tickets = append(tickets, o.ticket)
			}
			s.pass(c.work)
			for _, ticket := range tickets {
				s.is(ticket.Close())
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if got := s.overloads.affect(&request{key: "k"}, s.now()); got != c.overloaded {
				s.Errorf("%+v: overloaded is %v", c, got)
			}
		})
	}
}

func TestAnOverloadThatHasPassedShortensNoWaiter(t *testing.T) {
	placed(t, "a:1", namedLeader+"on acquire always: queued", func(s *stage) {
		s.ready()
		ctx, cancel := context.WithTimeout(background, 10*time.Second)
		defer cancel()
		call := s.start(ctx, "k", Wait(time.Minute), Progress(func(Position) {}))
		s.pass(time.Second / 2)
		s.overload("k")
		s.pass(9400 * time.Millisecond)
		s.mu.Lock()
		if s.canceling > 0 {
			s.Error("the waiter has left early")
		}
		s.mu.Unlock()
		<-call
	})
}

// overload has the broker act as if many calls for the key had just timed out.
func (s *stage) overload(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overloads.until[key] = s.now() + maxOverload
}

func TestUnsentCallUnderOverloadReturnsWhenItsContextEnds(t *testing.T) {
	for _, patience := range []time.Duration{10 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		placed(t, "a:1", "on connect always: stall", func(s *stage) {
			s.overload("k")
			ctx, cancel := context.WithTimeout(background, patience)
			defer cancel()
			o := <-s.start(ctx, "k")
			s.is(o.err, ErrTimeout, ErrNotConnected, context.DeadlineExceeded)
			if o.took != patience {
				s.Errorf("returned after %v, want %v", o.took, patience)
			}
		})
	}
}

// The timeouts were on another server, or before a restart.
func TestCallUnderOverloadLetsAStrictServerAnswerFirst(t *testing.T) {
	stageIt(t, "a:1", "on acquire: timeout", false, func(s *stage) {
		s.ready()
		s.overload("k")
		ctx, cancel := context.WithTimeout(background, 2500*time.Millisecond)
		defer cancel()
		s.is((<-s.start(ctx, "k", Wait(10*time.Second))).err, ErrTimeout)
		if sent := s.saw("a:1", "acquire"); len(sent) != 1 || sent[0].Wait != 2 {
			s.Errorf("acquires %+v, want one with a wait of 2 s", sent)
		}
	})
}

// detached drops the cancellation of a context but not its deadline, as some substitutes for context.WithoutCancel do.
type detached struct{ context.Context }

func (detached) Done() <-chan struct{} { return nil }
func (detached) Err() error            { return nil }

func TestWaitEndsACallUnderOverloadIfItsContextDoesNot(t *testing.T) {
	placed(t, "a:1", "on acquire: queued", func(s *stage) {
		s.ready()
		s.overload("k")
		ctx, cancel := context.WithTimeout(background, time.Second)
		defer cancel()
		select {
		case o := <-s.start(detached{ctx}, "k", Wait(3*time.Second)):
			s.is(o.err, ErrTimeout)
		case <-time.After(4 * time.Second):
			s.Error("the call has outlasted its wait")
		}
	})
}
