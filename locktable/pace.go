package locktable

import (
	"math"
	"time"
)

const (
	// longestEstimate caps an expected wait, which could otherwise overflow.
	longestEstimate = 365 * 24 * time.Hour
	// holdSamples is the weight of the past in the mean time that a permit is held.
	holdSamples = 16
	// passSamples is the weight of the past in the mean number of waiters that are passed over per grant.
	passSamples = 64
	// mostPassedPerGrant caps one sample of that, so that a single run of absent waiters is soon forgotten.
	mostPassedPerGrant = 100
	// leavingMemory is the time constant of the rate at which waiters leave.
	leavingMemory = 2 * time.Minute
	// leavingEvidence is how many must have left recently for that rate to count.
	leavingEvidence = 8
)

// pace measures how a semaphore's queue moves. Every member derives it from the entries that it applies, so a new leader has it.
// Capacity and rate are not part of it: an estimate follows a change of either at once.
type pace struct {
	hold  time.Duration // mean time for which a permit is taken, missed offers included
	visit time.Duration // the same, of permits that were claimed

	passed         float64 // waiters set away since the latest grant, less those that came back
	passedPerGrant float64

	// Sums that decay with leavingMemory:
	leavers       float64
	waiterSeconds float64
	summedAt      uint64 // microseconds since 1970
}

func (p *pace) observeHold(held time.Duration, claimed bool) {
	p.hold = movingMean(p.hold, held)
	if claimed {
		p.visit = movingMean(p.visit, held)
	}
}

func movingMean(mean, sample time.Duration) time.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample-mean)/holdSamples
}

func (p *pace) observeGrant(micros uint64, waiting int) {
	p.advance(micros, waiting)
	sample := min(p.passed, mostPassedPerGrant)
	p.passedPerGrant += (sample - p.passedPerGrant) / passSamples
	p.passed = 0
}

// observeLeaver records that a waiter has left from anywhere in the queue.
func (p *pace) observeLeaver(micros uint64, waiting int) {
	p.advance(micros, waiting)
	p.leavers++
}

// advance brings the sums up to micros; that many have waited since the last call.
func (p *pace) advance(micros uint64, waiting int) {
	if p.summedAt != 0 {
		kept := math.Exp(-elapsed(p.summedAt, micros).Seconds() / leavingMemory.Seconds())
		p.leavers *= kept
		p.waiterSeconds = p.waiterSeconds*kept + float64(waiting)*leavingMemory.Seconds()*(1-kept)
	}
	p.summedAt = max(p.summedAt, micros)
}

// timeToGrant estimates how long the next n grants take if each permit is held that long.
func (s *semaphore) timeToGrant(n int, held time.Duration) time.Duration {
	free := max(s.capacity-s.holders.size, 0)
	wait := estimate(n-free, held/time.Duration(max(s.capacity, 1)))
	if s.rate.Grants > 0 {
		wait = max(wait, estimate(n, s.rate.Per/time.Duration(s.rate.Grants)))
	}
	return wait
}

func estimate(n int, each time.Duration) time.Duration {
	return time.Duration(min(float64(max(n, 0))*float64(each), float64(longestEstimate)))
}

// eta estimates the wait behind that many waiters, or returns 0 if it cannot.
func (s *semaphore) eta(ahead int) time.Duration {
	p := &s.pace
	moving := s.state() == SemaphoreOpen && s.capacity > 0
	predictable := p.hold > 0 || s.holders.size+ahead < s.capacity
	if !moving || !predictable {
		return 0
	}
	grantsAhead := float64(ahead) / (1 + max(p.passedPerGrant, 0))
	wait := s.timeToGrant(int(math.Round(grantsAhead))+1, p.hold)
	if p.leavers < leavingEvidence || p.waiterSeconds == 0 {
		return wait
	}
	// The queue ahead shrinks at its head at a steady pace, and everywhere in proportion to its length.
	leaving := p.leavers / p.waiterSeconds
	seconds := math.Log1p(leaving*wait.Seconds()) / leaving
	return time.Duration(seconds * float64(time.Second))
}
