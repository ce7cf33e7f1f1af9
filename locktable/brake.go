package locktable

import (
	"math"
	"time"
)

// The brake lowers a semaphore's rate while the shop behind it is slow. It lives in the leader's memory, and nothing of it is
// replicated: reporters echo its base to the next leader. With mean as the shop's mean response time in the last LoadWindow,
//
//	ease   = clamp(2 - mean/slow, 0, 1)
//	recent = moving mean of the grants per second
//	base   = max(brakeClimb * recent, rate * brakeLowestBase)
//	limit  = clamp(base * ease, brakeLowestLimit, rate)
//
// The limit starts from past grants and not from its own previous value, because a buyer's checkout reaches the shop minutes after
// the grant. A controller that follows the response time alone has admitted far too many by then.
const (
	// brakeStep is how often recent is updated.
	brakeStep = time.Second
	// brakeMemory is the time constant of recent.
	brakeMemory = 5 * time.Minute
	// brakeClimb is how far the limit may exceed recent.
	brakeClimb = 1.25
	// brakeLowestBase is the share of the rate at which a shop that has recovered starts again, at least.
	brakeLowestBase = 0.25
	// brakeLowestLimit, in grants per second, keeps the limit from reaching zero, which as a Rate means no limit.
	brakeLowestLimit = 1.0 / 60
	// starvedAfter is how long a shop must stay slow for BrakeView.Starved.
	starvedAfter = 5 * time.Minute
	// wholeRatesFrom is the limit, in grants per second, from which dropping its fraction costs less than 1 %.
	wholeRatesFrom = 100
)

// BrakeView is the state of a semaphore's brake. It is zero unless the semaphore has a rate, and LoadReport.Slow is being reported.
type BrakeView struct {
	Slow  time.Duration // the lowest that is reported
	Mean  time.Duration // what is compared with Slow: the mean of LoadReport.Counted, with failures as FailureWeight times Slow
	Limit float64       // grants per second; at most the rate
	Base  float64       // what Limit would be at a fast shop, before the rate caps it

	// Acting reports that Limit is below the rate, and that the shop is slow or a waiter could otherwise be granted.
	Acting bool
	// Starved reports that the shop has been slow for five minutes although few are admitted, so that Slow is probably too low.
	Starved bool
}

// brake is the state of the law. The zero value is released.
type brake struct {
	slow       time.Duration
	slowSeenAt time.Duration // when slow was last reported
	ceiling    Rate          // the operator's rate, from which recent started

	recent    float64 // grants per second
	adopted   bool    // recent no longer yields to an echo
	steppedAt time.Duration
	granted   uint64 // semaphore.granted at steppedAt

	mean      time.Duration
	slowSince time.Duration // Forever if the latest responses were fast
	limit     float64       // grants per second
	rate      Rate          // limit, as grants are spaced
}

func (b *brake) engaged() bool { return b.slow > 0 }

func (b *brake) nextStep() time.Duration { return b.steppedAt + brakeStep }

func (b *brake) base() float64 {
	return max(brakeClimb*b.recent, brakeLowestBase*b.ceiling.PerSecond())
}

// PerSecond returns the rate in grants per second, or 0 for no limit.
func (r Rate) PerSecond() float64 {
	if r.Grants == 0 {
		return 0
	}
	return float64(r.Grants) / r.Per.Seconds()
}

// below returns r, or a lower rate of about limit grants per second.
func (r Rate) below(limit float64) Rate {
	switch {
	case limit >= r.PerSecond():
		return r
	case limit >= wholeRatesFrom:
		return Rate{Grants: int(limit), Per: time.Second}
	}
	return Rate{Grants: max(1, int(math.Round(limit*60))), Per: time.Minute}
}

// grantRate returns the rate at which grants are spaced now.
func (s *semaphore) grantRate() Rate {
	if s.brake.engaged() && s.brake.ceiling == s.rate { // a new rate applies even before runBrake has seen it
		return s.brake.rate
	}
	return s.rate
}

// expectedRate returns the rate for estimates. It leaves out the ease, which changes within seconds.
func (s *semaphore) expectedRate() Rate {
	if s.brake.engaged() {
		return s.rate.below(s.brake.base())
	}
	return s.rate
}

// engageBrake takes the setting and the echo of a report.
func (s *semaphore) engageBrake(now time.Duration, r *LoadReport) {
	b := &s.brake
	if r.Slow == 0 || s.rate.Grants == 0 {
		return
	}
	if !b.engaged() {
		*b = brake{slow: r.Slow, slowSince: Forever}
		s.restartBrake(now)
	}
	lowestHasLeft := now-b.slowSeenAt > LoadWindow
	if r.Slow <= b.slow || lowestHasLeft {
		b.slow = r.Slow
		b.slowSeenAt = now
	}
	if r.Base > 0 && !b.adopted {
		b.recent = min(r.Base/brakeClimb, s.rate.PerSecond())
		b.adopted = true
	}
}

// restartBrake makes the operator's rate the base.
func (s *semaphore) restartBrake(now time.Duration) {
	b := &s.brake
	b.ceiling = s.rate
	b.recent = s.rate.PerSecond() / brakeClimb
	b.steppedAt = now
	b.granted = s.granted
}

// runBrake brings the limit up to date. While the brake is engaged, it must be called again by nextStep.
func (s *semaphore) runBrake(now time.Duration) {
	b := &s.brake
	if !b.engaged() {
		return
	}
	if now-b.slowSeenAt >= loadLapse || s.rate.Grants == 0 {
		*b = brake{}
		return
	}
	stepDue := now >= b.nextStep()
	switch {
	case b.ceiling != s.rate:
		s.restartBrake(now)
		b.adopted = true // the echoes are of the old rate
		s.setLimit(now)
	case stepDue:
		s.followGrants(now)
		s.setLimit(now)
	}
}

// followGrants updates recent. Time in which nobody could be granted says nothing about the shop, and is skipped.
func (s *semaphore) followGrants(now time.Duration) {
	b := &s.brake
	passed := now - b.steppedAt
	if s.state() == SemaphoreOpen && s.queue.size > 0 {
		perSecond := float64(s.granted-b.granted) / passed.Seconds()
		b.recent += (perSecond - b.recent) * min(1, passed.Seconds()/brakeMemory.Seconds())
	}
	b.steppedAt = now
	b.granted = s.granted
}

func (s *semaphore) setLimit(now time.Duration) {
	b := &s.brake
	_, counted := s.load.window(now)
	b.mean = counted.weightedMean(FailureWeight * b.slow)
	switch {
	case b.mean > b.slow:
		b.slowSince = min(b.slowSince, now)
	case counted.Responses > 0:
		b.slowSince = Forever
	}
	ease := min(max(2-b.mean.Seconds()/b.slow.Seconds(), 0), 1)
	b.limit = min(max(b.base()*ease, brakeLowestLimit), s.rate.PerSecond())
	b.rate = s.rate.below(b.limit)
}

func (s *semaphore) viewBrake(now time.Duration) BrakeView {
	b := &s.brake
	if !b.engaged() {
		return BrakeView{}
	}
	rate := s.rate.PerSecond()
	isSlow := b.mean > b.slow
	holdsBack := s.queue.size > 0 && s.hasRoom(0)
	acting := b.rate != s.rate && (isSlow || holdsBack)
	few := b.limit <= brakeLowestBase*rate
	return BrakeView{
		Slow:    b.slow,
		Mean:    b.mean,
		Limit:   b.limit,
		Base:    b.base(),
		Acting:  acting,
		Starved: acting && few && b.slowSince <= now-starvedAfter,
	}
}
