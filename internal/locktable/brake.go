package locktable

import (
	"math"
	"time"
)

// The brake lowers a semaphore's rate while the shop behind it is slow or failing. It lives in the leader's memory, and nothing of it
// is replicated: reporters echo its base to the next leader. With mean as the shop's mean response time in the last LoadWindow,
//
//	ease  = clamp(2 - mean/slow, 0, 1)
//	level = moving mean of brakeClimb times the grants per second
//	base  = max(level, rate * brakeLowestBase)
//	limit = clamp(base * ease, brakeLowestLimit, rate)
//
// The limit starts from past grants and not from its own previous value, because a buyer's checkout reaches the shop minutes after
// the grant. A controller that follows the response time alone has admitted far too many by then.
//
// Grants are also few at a full door, and failures also come from a broken widget. Neither shows what the shop can serve. So the
// level falls only while the shop is overloaded: its successful responses are slow, or most responses fail.
//
// The brake runs on the sum of all gates' reports, because the minimum of each gate's own limit would amplify noise.
const (
	// brakeStep is how often the level is updated.
	brakeStep = time.Second
	// brakeMemory is the time constant of the level.
	brakeMemory = 5 * time.Minute
	// brakeRest is how long a brake must have had nothing to do before it starts again from the rate, as after a rehearsal.
	brakeRest = time.Minute
	// brakeClimb is how far the limit may exceed the recent grants.
	brakeClimb = 1.25
	// Failures alone leave at least failingEase of the limit while their share of the responses is at most failingMinority. That
	// floor then falls, and is gone at failingMost.
	failingEase     = 0.35
	failingMinority = 1.0 / 2
	failingMost     = 2.0 / 3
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
	ceiling    Rate          // the operator's rate, from which the level started

	level     float64       // grants per second
	adopted   bool          // level no longer yields to an echo
	neededAt  time.Duration // when the shop was last overloaded, or a waiter could have been granted
	steppedAt time.Duration
	granted   uint64 // semaphore.granted at steppedAt

	mean        time.Duration
	overloaded  bool
	failureEase float64       // the part of the ease that is due to failures, unless most responses fail
	slowSince   time.Duration // Forever if the latest responses were fast
	limit       float64       // grants per second
	rate        Rate          // limit, as grants are spaced
}

func (b *brake) engaged() bool { return b.slow > 0 }

func (b *brake) nextStep() time.Duration { return b.steppedAt + brakeStep }

func (b *brake) base() float64 {
	return max(b.level, brakeLowestBase*b.ceiling.PerSecond())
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
		*b = brake{slow: r.Slow, slowSince: Forever, failureEase: 1}
		s.restartBrake(now)
	}
	lowestHasLeft := now-b.slowSeenAt > LoadWindow
	if r.Slow <= b.slow || lowestHasLeft {
		b.slow = r.Slow
		b.slowSeenAt = now
	}
	if r.Base > 0 && !b.adopted {
		b.level = min(r.Base, brakeClimb*s.rate.PerSecond())
		b.adopted = true
	}
}

// restartBrake makes the operator's rate the base.
func (s *semaphore) restartBrake(now time.Duration) {
	b := &s.brake
	b.ceiling = s.rate
	b.level = s.rate.PerSecond()
	b.neededAt = now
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
	if b.overloaded || s.onlyRateHoldsBack() {
		b.neededAt = now
	}
	startsOver := s.state() == SemaphoreNotOpen || s.purge.left() > 0 || now-b.neededAt >= brakeRest
	switch {
	case b.ceiling != s.rate, startsOver && b.level < s.rate.PerSecond():
		s.restartBrake(now)
		b.adopted = true // the echoes are of the old level
		s.setLimit(now)
	case now >= b.nextStep():
		s.followGrants(now)
		s.setLimit(now)
	}
}

// onlyRateHoldsBack reports whether a waiter would be granted if there were no rate.
func (s *semaphore) onlyRateHoldsBack() bool { return s.queue.size > 0 && s.hasRoom(0) }

// followGrants updates the level. Time in which nobody could be granted says nothing about the shop, and is skipped.
func (s *semaphore) followGrants(now time.Duration) {
	b := &s.brake
	passed := now - b.steppedAt
	if s.state() == SemaphoreOpen && s.queue.size > 0 {
		served := min(b.base(), s.rate.PerSecond())
		if b.overloaded {
			served = float64(s.granted-b.granted) / passed.Seconds() / b.failureEase
		}
		b.level += (brakeClimb*served - b.level) * min(1, passed.Seconds()/brakeMemory.Seconds())
		b.level = min(b.level, brakeClimb*s.rate.PerSecond())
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

	failures := counted.failureShare()
	timeEase := b.ease(counted.meanOfSuccesses())
	floor := failingEase * clampShare((failingMost-failures)/(failingMost-failingMinority))
	ease := max(b.ease(b.mean), timeEase*floor)
	b.overloaded = timeEase < 1 || failures > failingMinority
	b.failureEase = 1
	if ease > 0 && ease < timeEase && failures <= failingMinority {
		b.failureEase = ease / timeEase
	}

	b.limit = min(max(b.base()*ease, brakeLowestLimit), s.rate.PerSecond())
	b.rate = s.rate.below(b.limit)
}

// ease returns the share of the base that a mean response time allows.
func (b *brake) ease(mean time.Duration) float64 {
	return clampShare(2 - mean.Seconds()/b.slow.Seconds())
}

func clampShare(share float64) float64 { return min(max(share, 0), 1) }

func (s *semaphore) viewBrake(now time.Duration) BrakeView {
	b := &s.brake
	if !b.engaged() {
		return BrakeView{}
	}
	rate := s.rate.PerSecond()
	isSlow := b.mean > b.slow
	acting := b.rate != s.rate && (isSlow || s.onlyRateHoldsBack())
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
