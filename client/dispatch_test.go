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
	placed(t, "a:1,b:1", namedLeader+"on acquire always: queued", func(s *stage) {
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
	for name, script := range map[string]string{"unsent": "on connect always: stall", "sent": "on acquire x100: queued"} {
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
