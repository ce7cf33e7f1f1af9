package reservation

import (
	"context"
	"net/http/httptrace"
	"runtime"
	"time"
)

// A client that is short of processors has many calls ready at once, and a request for each would make the shortage worse. So they
// share a batch in a prompt lane. Unlike with Options.Coalesce, no call waits for a timer or for an earlier batch.

const (
	// minCrowd is how many calls of one kind must be in flight before they look for company. Looking wakes a thread.
	minCrowd = 16
	// crowdMemory is how long calls go on looking after a batch, whose response lets all of them end at once.
	crowdMemory = 100 * time.Millisecond
	// minPromptCalls is the size of the smallest batch. A smaller one would save little.
	minPromptCalls = 4
	// maxLooks bounds how often a call yields to others, each of which may compute for a while.
	maxLooks = 8
)

// suitsCrowd reports whether c may use a prompt lane. A batch would hide it from a trace in ctx.
func (c call) suitsCrowd(ctx context.Context) bool {
	return (c.op == opCreate || c.op == opDelete) && httptrace.ContextClientTrace(ctx) == nil
}

// enter counts a call as in flight, and reports whether it should try a batch. The caller must also call exit.
func (l *lane) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crowd++
	return l.crowd >= minCrowd || time.Now().Before(l.crowdedUntil)
}

func (l *lane) exit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crowd--
}

// flush empties the queue of a prompt lane, once the goroutines that are ready to run have added their calls.
func (l *lane) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for range maxLooks {
		seen := len(l.queue)
		l.mu.Unlock()
		runtime.Gosched()
		l.mu.Lock()
		if len(l.queue) == seen {
			break
		}
	}
	for len(l.queue) >= minPromptCalls && l.tryFlight() {
		l.startBatch()
		l.crowdedUntil = time.Now().Add(crowdMemory)
	}
	for _, c := range l.queue {
		c.err = errNoBatches
		close(c.done)
	}
	l.queue = nil
	l.dispatching = false
}

// tryFlight adds an element to l.inFlight, unless that is full.
func (l *lane) tryFlight() bool {
	select {
	case l.inFlight <- struct{}{}:
		return true
	default:
		return false
	}
}
