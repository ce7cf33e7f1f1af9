package locktable

import (
	"slices"
	"time"
)

// A put with MaxWait is refused if its wait would be longer. A wrong refusal loses a buyer, whereas a wrong admission only times out.
// So the estimate ignores what came before this queue formed, and its stalls. It must not stay too hopeful either, because each
// buyer who waits in vain costs the backend as much as one who is served.

const (
	// A stretch has at least this many holds, one for each permit, and lasts this long.
	stretchHolds = 16
	stretchTime  = 100 * time.Millisecond
	// stalledStretches is how many of the slowest do not count. The holds that one stall has delayed may end in two.
	stalledStretches = 2
	// keptStretches is how many are remembered.
	keptStretches = 16
	// youngDoubt is by what factor the estimate must exceed the limit, until the backlog is as old as the limit.
	youngDoubt = 2
	// returnTime is how long a backlog outlasts a refusal. Clients repeat one for up to a second, and the queue may run empty meanwhile.
	returnTime = 1500 * time.Millisecond
	// floodWaiters is a queue that cannot wait for its first stretches, because its cost to the backend slows them down.
	floodWaiters = 1000
)

// backlog is the leader's measure of a semaphore since a creation last found a free permit, or the controls last changed.
type backlog struct {
	since    time.Duration
	holds    int             // that have ended
	shortest time.Duration   // of those; 0 before the first
	means    []time.Duration // the mean hold of each complete stretch, oldest first
	current  stretch

	longestLimit time.Duration // that a newcomer has asked for
	longestWait  time.Duration // that a newcomer has found at the head of the queue
	lastsUntil   time.Duration // even if a permit is free
}

// stretch is a run of consecutive holds.
type stretch struct {
	since time.Duration
	holds int
	held  time.Duration // their sum
}

// observeArrival begins a backlog if a creation waits for holders, and otherwise ends it.
func (s *semaphore) observeArrival(now time.Duration, waitsForHolders bool) {
	switch {
	case s.backlog == nil && waitsForHolders:
		s.backlog = &backlog{since: now, current: stretch{since: now}}
	case s.backlog != nil && !waitsForHolders && now >= s.backlog.lastsUntil:
		s.backlog = nil
	}
}

func (b *backlog) observeHold(now, waited, held time.Duration, capacity int) {
	late := b.longestLimit > 0 && waited > b.longestLimit
	if late && held < b.hold(now)/2 { // its buyer had probably hung up, so it must not make the queue look fast
		return
	}
	if b.shortest == 0 || held < b.shortest {
		b.shortest = held
	}
	b.holds++
	s := &b.current
	s.holds++
	s.held += held
	if s.holds < max(stretchHolds, capacity) || now-s.since < stretchTime {
		return
	}
	if len(b.means) == keptStretches {
		b.means = slices.Delete(b.means, 0, 1)
	}
	b.means = append(b.means, s.held/time.Duration(s.holds))
	b.current = stretch{since: now}
}

// knowsPace reports whether there are enough stretches for a mean.
func (b *backlog) knowsPace() bool { return len(b.means) > stalledStretches }

// hold returns the usual time for which a permit is held, or a guess until that is known.
func (b *backlog) hold(now time.Duration) time.Duration {
	switch {
	case b.knowsPace():
		fastestFirst := slices.Sorted(slices.Values(b.means))
		return mean(fastestFirst[:len(b.means)-stalledStretches])
	case b.shortest > 0:
		return b.shortest
	}
	return now - b.since // no permit has come back
}

func mean(durations []time.Duration) time.Duration {
	var sum time.Duration
	for _, d := range durations {
		sum += d
	}
	return sum / time.Duration(len(durations))
}

// excessWait returns how long a newcomer should stay away from sem, or 0 if it may be granted within limit.
func (e *engine) excessWait(now time.Duration, sem *semaphore, limit time.Duration) time.Duration {
	switch {
	case sem == nil || limit == 0:
		return 0
	case !sem.opened:
		return max(e.untilOpening(now, sem, longestEstimate)-limit, 0)
	case e.table.grace:
		return max(e.table.GraceLeft(now)-limit, 0)
	case sem.backlog == nil:
		return 0
	}
	b := sem.backlog
	b.longestLimit = max(b.longestLimit, limit)
	if first := sem.queue.first(); first != nil {
		b.longestWait = max(b.longestWait, first.age(e.table.micros(now)))
	}
	excess := sem.hopedWait(now, limit) - limit
	if excess <= 0 {
		return 0
	}
	b.lastsUntil = now + returnTime
	return min(excess, limit)
}

// hopedWait returns a low estimate of the wait of a newcomer who accepts limit. s must have a backlog.
func (s *semaphore) hopedWait(now, limit time.Duration) time.Duration {
	b := s.backlog
	young := now-b.since < limit
	stopped := s.mode == SemaphorePaused || s.capacity == 0
	if stopped && !young {
		return Forever
	}
	grants := s.queue.size + s.arriving - s.granting + 1
	flooded := grants > floodWaiters && b.holds > s.capacity // the first hold of each permit may have stalled
	wait := s.timeToGrant(grants, 0)
	if !young || b.knowsPace() || flooded {
		hold := b.hold(now)
		wait = max(wait, s.timeToGrant(grants, hold)-hold) // the present holders may be about to finish
	}
	hoped := wait
	if b.longestWait < limit-limit/10 { // those ahead may be less patient than the newcomer
		hoped = s.pace.lessLeavers(wait)
	}
	if young {
		hoped = min(hoped, wait/youngDoubt)
	}
	return hoped
}
