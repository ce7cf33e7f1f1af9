package locktable

import (
	"slices"
	"time"
)

// A semaphore with a rate decides its grants at even intervals, and never makes up for lost time.
// A burst can therefore consist only of grants that were in flight together. The window limits
// those. It must cover a commit to keep the rate, so it follows the recent commit times.
const (
	// minWindow and maxWindow bound the time's worth of grants that may be in flight.
	minWindow = 20 * time.Millisecond
	maxWindow = 500 * time.Millisecond
	// windowCommits is how many commit times the window covers, so that it also holds slower ones.
	windowCommits = 2
	// slowCommit is the longest commit time at which each group of grants can have its own record.
	slowCommit = 5 * time.Millisecond
	// commitSamples is how many commit times a semaphore remembers.
	commitSamples = 8
	// spreadBehind is how many records must be in flight before the next waits for recordSpread.
	spreadBehind = 2
	// spreadTime is how long after a grant records are spread. Lower rates lose little to one more sync.
	spreadTime = 3 * time.Second
)

// commitTimes measures how long a semaphore's grants take from their decision to their commit. The
// zero value describes a fast log, so a new leader needs two commits to notice a slow one.
type commitTimes struct {
	samples   [commitSamples]time.Duration // newest first
	sampledAt time.Duration

	median time.Duration
	high   time.Duration // the second longest, so that a single stall changes nothing
}

// observe takes a commit as a sample unless it overlaps the previous one: a stall delays every record
// in flight, and must count only once.
func (c *commitTimes) observe(decided, now time.Duration) {
	if decided < c.sampledAt {
		return
	}
	copy(c.samples[1:], c.samples[:])
	c.samples[0] = now - decided
	c.sampledAt = now

	sorted := c.samples
	slices.Sort(sorted[:])
	c.median = sorted[commitSamples/2]
	c.high = sorted[commitSamples-2]
}

func (c *commitTimes) areSlow() bool { return c.high > slowCommit }

// window returns how many grants may be in flight. The semaphore must have a rate.
func (s *semaphore) window() int {
	rate := s.grantRate()
	if s.commits.areSlow() {
		return rate.within(min(max(windowCommits*s.commits.high, minWindow), maxWindow))
	}
	group, interval, _ := rate.spacing()
	return group * max(1, int(minWindow/interval))
}

func (s *semaphore) windowIsFull() bool { return s.rate.Grants > 0 && s.granting >= s.window() }

// within returns the most evenly spaced grants that fall into a span of that length.
func (r Rate) within(span time.Duration) int {
	return int((time.Duration(r.Grants)*span + r.Per - 1) / r.Per)
}

// logInterval estimates the least mean time between two grants that the log allows. The semaphore
// must have a rate.
func (s *semaphore) logInterval() time.Duration {
	perCommit := min(s.expectedRate().within(maxWindow), offersInFlight)
	return s.commits.median / time.Duration(perCommit)
}

// recordSpread spreads the records in flight over the commit time, while a semaphore with a rate
// grants on a slow log. Otherwise they would reach Limits.MaxRecords just after each commit, and all
// that is decided later would miss the next sync.
type recordSpread struct {
	gap   time.Duration // between two records
	until time.Duration // when the spreading ends
	next  time.Duration // the earliest time for the next record; 0 if there is none
}

// follow notes that a grant of sem is being proposed.
func (p *recordSpread) follow(now time.Duration, sem *semaphore, maxRecords int) {
	if sem.rate.Grants == 0 || !sem.commits.areSlow() {
		return
	}
	p.gap = min(sem.commits.high, windowCommits*maxWindow) / time.Duration(maxRecords)
	p.until = now + spreadTime
}

// due returns the earliest time for a record behind that many, or 0 if it need not wait.
func (p *recordSpread) due(inFlight int, serial bool) time.Duration {
	switch {
	case p.next == 0:
		return 0
	case serial && inFlight > 0: // it could delay the commit of the one ahead by a sync
		return p.until
	case inFlight >= spreadBehind:
		return p.next
	}
	return 0
}

// hurry lets the next record go at once.
func (p *recordSpread) hurry() { p.next = 0 }

// proposed notes that a record is being proposed.
func (p *recordSpread) proposed(now time.Duration) {
	p.next = 0
	if now < p.until {
		p.next = now + p.gap
	}
}
