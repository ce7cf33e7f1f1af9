package queue

import (
	"maps"
	"sync"
	"time"
)

const (
	// A failed poll is repeated after as long as the failures have lasted, within these bounds.
	shortestRetry = 5 * time.Second
	longestRetry  = 30 * time.Second

	// A closed door's hint grows by closedSpacing for each waiter, within these bounds. The shorter
	// one is what a poll may be late before the server passes over its buyer.
	shortestClosedPoll = 30 * time.Second
	longestClosedPoll  = time.Minute
	closedSpacing      = 500 * time.Microsecond

	// frontMemory is how long a buyer near the front is remembered without a poll.
	frontMemory = 2 * time.Minute
)

// hints says when to poll again where the server does not. Pages without scripts and apps remember
// nothing between two polls, so the gate backs off for them. It is safe for concurrent use.
type hints struct {
	mu           sync.Mutex
	front        map[uint64]frontBuyer // by ticket ID: those who usually poll more often than longestRetry
	outage       streak
	crowdedOut   streak
	largestCrowd int // pages keep polling after a reset has emptied the queue
}

type frontBuyer struct {
	usual time.Duration // between polls; 0 during long polls
	seen  time.Time
}

// streak is a run of failures, whichever buyers they have met.
type streak struct{ first, last time.Time }

// extend records a failure, and returns the pause before its retry.
func (s *streak) extend(now time.Time) time.Duration {
	if now.Sub(s.last) > 2*longestRetry {
		s.first = now
	}
	s.last = now
	return min(max(now.Sub(s.first), shortestRetry), longestRetry)
}

// note records the server's hint for a waiter.
func (h *hints) note(now time.Time, id uint64, p Place) {
	usual := time.Duration(p.PollAfter) * time.Second
	if p.Long {
		usual = 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if usual >= longestRetry {
		delete(h.front, id)
		return
	}
	if h.front == nil {
		h.front = map[uint64]frontBuyer{}
	}
	h.front[id] = frontBuyer{usual, now}
}

func (h *hints) noteCrowd(waiting int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.largestCrowd = max(h.largestCrowd, waiting)
}

// afterFailure returns the hint, in seconds, for a join or poll that the server did not serve.
func (h *hints) afterFailure(now time.Time, id uint64) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	pause := h.outage.extend(now)
	usual, isNear := h.recall(now, id)
	if isNear {
		pause = min(pause, max(usual, shortestRetry))
	}
	return wholeSeconds(pause)
}

// whileCrowdedOut returns the hint, in seconds, for a buyer whose address is at its limit.
func (h *hints) whileCrowdedOut(now time.Time) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return wholeSeconds(h.crowdedOut.extend(now))
}

// whileClosed returns the hint, in seconds, after a closing or a reset. id is 0 for a newcomer.
func (h *hints) whileClosed(now time.Time, id uint64) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, isNear := h.recall(now, id)
	if isNear {
		return wholeSeconds(shortestClosedPoll)
	}
	spread := time.Duration(h.largestCrowd) * closedSpacing
	return wholeSeconds(min(max(spread, shortestClosedPoll), longestClosedPoll))
}

// recall returns the usual pause of a buyer near the front, and keeps it in memory. It needs mu.
func (h *hints) recall(now time.Time, id uint64) (usual time.Duration, isNear bool) {
	buyer, isNear := h.front[id]
	if isNear {
		h.front[id] = frontBuyer{buyer.usual, now}
	}
	return buyer.usual, isNear
}

func (h *hints) sweep(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.front, func(_ uint64, buyer frontBuyer) bool { return now.Sub(buyer.seen) > frontMemory })
}
