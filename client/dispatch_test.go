package client

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Releases are sent again when they have waited for releaseRetry.
func TestReleaseIsRepeatedInTime(t *testing.T) {
	stageIt(t, "a:1", "on release: silence", false, func(s *stage) {
		s.ready()
		ticket, err := s.acquire("k")
		s.is(err)
		began := time.Now()
		err = ticket.Release(background)
		if took := time.Since(began); err != nil || took < releaseRetry || took > releaseRetry+100*time.Millisecond {
			t.Errorf("%v after %v; want a second copy after %v", err, took, releaseRetry)
		}
	})
}

// countBlocked waits until n goroutines are blocked in function or below it, and returns how many of them wait for a mutex.
func countBlocked(n int, function string) (atMutex int) {
	buf := make([]byte, 8<<20)
	for blocked := 0; blocked < n; {
		runtime.Gosched()
		blocked, atMutex = 0, 0
		for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
			state, _, _ := strings.Cut(stack, "\n")
			switch {
			case !strings.Contains(stack, function):
			case strings.Contains(state, "[sync.Mutex.Lock"):
				blocked++
				atMutex++
			case strings.Contains(state, "[select") && strings.Contains(stack, "lockInTurn"):
				blocked++
			}
		}
	}
	return atMutex
}

// The reader, the writer and the holders wait for the same mutex.
func TestFewOfACrowdWaitForTheMutex(t *testing.T) {
	const callers = 10 * maxContenders
	placed(t, "a:1,b:1", timedLeader+"on acquire always: queued", func(s *stage) {
		s.ready()
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		var calls []<-chan outcome
		s.mu.Lock()
		for range callers {
			calls = append(calls, s.start(ctx, "k"))
		}
		arriving := countBlocked(callers, "(*Broker).Acquire")
		s.mu.Unlock()
		synctest.Wait()
		s.do("forget")
		s.mu.Lock()
		cancel()
		leaving := countBlocked(callers, "(*Broker).Acquire")
		s.mu.Unlock()
		if arriving > maxContenders+1 || leaving > maxContenders+1 {
			s.Errorf("%d arriving and %d leaving callers waited for the mutex, want at most %d", arriving, leaving, maxContenders+1)
		}
		for _, call := range calls {
			s.is((<-call).err, ErrCanceled)
		}
	})
}

type countedChecker struct {
	checker
	checks *atomic.Int64
}

func (c countedChecker) check(b *Broker, now instant) {
	c.checks.Add(1)
	c.checker.check(b, now)
}

func TestACallThatTimesOutIsCheckedOnce(t *testing.T) {
	const callers = 100
	for name, script := range map[string]string{"unsent": "on connect always: stall", "sent": "hello capabilities=3\non acquire x100: queued"} {
		placed(t, "a:1", script, func(s *stage) {
			var calls []<-chan outcome
			for range callers {
				calls = append(calls, s.start(background, "k", Wait(time.Second)))
			}
			synctest.Wait()
			var checks atomic.Int64
			s.mu.Lock()
			for _, r := range s.acquires {
				r.alarm.owner = countedChecker{r, &checks}
			}
			s.mu.Unlock()
			for _, call := range calls {
				s.is((<-call).err, ErrTimeout)
			}
			if n := checks.Load(); n != callers {
				s.Errorf("%s: %d checks of %d calls", name, n, callers)
			}
		})
	}
}

type observerFunc func(Event)

func (f observerFunc) Observe(e Event) { f(e) }

// Callers that are awake and have not run yet stand before the reader in the queue of Go's scheduler.
func TestFailedCallersAreWokenInBatches(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const callers, allowed = 32 * minBatch, 8 * minBatch
	var b *Broker
	var returned, peak int
	count := observerFunc(func(e Event) {
		if e.What != Acquired {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		peak = max(peak, callers-len(b.acquires)-returned)
		returned++
	})
	stageIt(t, "a:1", "on connect always: stall", true, func(s *stage) {
		b = s.Broker
		var calls []<-chan outcome
		for range callers {
			calls = append(calls, s.start(background, "k", Wait(time.Second)))
		}
		for _, call := range calls {
			s.is((<-call).err, ErrTimeout)
		}
		if peak > allowed {
			s.Errorf("%d of %d callers were awake at once, want at most %d", peak, callers, allowed)
		}
	}, Observe(count))
}

// A grant in the last moment of a context is of use to a lone caller. In a burst, all grants would come at such a moment.
func TestCallsLeaveBeforeTheirContextEndsOnlyInABurst(t *testing.T) {
	for _, c := range []struct {
		burst           int
		patience, leave time.Duration
	}{
		{acquireWindow, time.Second, time.Second},
		{acquireWindow + 1, time.Second, 800 * time.Millisecond},
		{acquireWindow + 1, 3 * time.Second, 2800 * time.Millisecond},
		{acquireWindow + 1, 100 * time.Millisecond, 80 * time.Millisecond},
	} {
		placed(t, "a:1,b:1", timedLeader+"on acquire always: queued", func(s *stage) {
			others, cancelOthers := context.WithCancel(background)
			s.crowd(others, c.burst)
			synctest.Wait()
			s.do("forget")
			s.do("on acquire k always: delay 10ms; timeout")
			s.do("on acquire last: queued")
			cancelOthers()
			s.pass(time.Second)

			ctx, cancel := context.WithTimeout(background, c.patience)
			defer cancel()
			o := <-s.start(ctx, "last")
			s.is(o.err, ErrTimeout, context.DeadlineExceeded)
			frames := s.saw("a:1", "acquire", "join")
			frames = frames[len(frames)-2:]
			left := time.Duration(frames[1].Millis-frames[0].Millis) * time.Millisecond
			if left != c.leave || o.took != c.patience {
				s.Errorf("%+v: left the queue after %v, and returned after %v", c, left, o.took)
			}
		})
	}
}

// burst has the broker act as if a burst of cancellations had just happened.
func (s *stage) burst() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastBurst = s.now()
}

func TestUnsentCallInABurstReturnsWhenItsContextEnds(t *testing.T) {
	for _, patience := range []time.Duration{10 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		placed(t, "a:1", "on connect always: stall", func(s *stage) {
			s.burst()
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

// The burst was on another server, or before a restart.
func TestCallInABurstLetsAStrictServerAnswerFirst(t *testing.T) {
	stageIt(t, "a:1", "on acquire: timeout", false, func(s *stage) {
		s.ready()
		s.burst()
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

func TestWaitEndsACallInABurstIfItsContextDoesNot(t *testing.T) {
	placed(t, "a:1", "on acquire: queued", func(s *stage) {
		s.ready()
		s.burst()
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

func TestBlockedCallbacksDelayNoOtherCall(t *testing.T) {
	var unblock chan struct{}
	block := observerFunc(func(e Event) {
		if e.Key == "observed" {
			<-unblock
		}
	})
	stageIt(t, "a:1", "on acquire x3: queued", true, func(s *stage) {
		s.ready()
		unblock = make(chan struct{})
		reporting := s.start(background, "reporting", Wait(time.Second), Progress(func(Position) { <-unblock }))
		observed := s.start(background, "observed", Wait(time.Second))
		o := <-s.start(background, "k", Wait(2*time.Second))
		if !errors.Is(o.err, ErrTimeout) || o.took != 2*time.Second-minMargin {
			s.Errorf("%v after %v, want a timeout at the last call", o.err, o.took)
		}
		close(unblock)
		s.is((<-reporting).err, ErrTimeout)
		s.is((<-observed).err, ErrTimeout)
	}, Observe(block))
}

// The timer stands still during a suspend, while the clock passes the instant for which it was set.
func TestTimeoutAfterASuspend(t *testing.T) {
	placed(t, "a:1", "on connect always: stall", func(s *stage) {
		s.start(background, "patient", Wait(time.Hour))
		synctest.Wait()
		s.slept.Add(int64(10 * time.Minute))
		if o := <-s.start(background, "k", Wait(time.Second)); !errors.Is(o.err, ErrTimeout) || o.took != time.Second {
			s.Errorf("%v after %v, want a timeout after 1s", o.err, o.took)
		}
	})
}
