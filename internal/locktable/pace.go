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

	passedAtHead uint64 // waiters that were set away when they were next

	// Sums that decay with leavingMemory:
	leavers       float64 // less those that came back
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

// observeLeaver records that a waiter has left, or was set away, from anywhere in the queue.
func (p *pace) observeLeaver(micros uint64, waiting int) {
	p.advance(micros, waiting)
	p.leavers++
}

// observeReturn records that an away waiter has come back.
func (p *pace) observeReturn(micros uint64, waiting int) {
	p.advance(micros, waiting)
	p.leavers = max(p.leavers-1, 0)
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
	if rate := s.expectedRate(); rate.Grants > 0 {
		interval := max(rate.Per/time.Duration(rate.Grants), s.logInterval())
		wait = max(wait, estimate(n, interval))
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
	return p.lessLeavers(s.timeToGrant(ahead+1, p.hold))
}

// lessLeavers shortens a wait by the turns of those ahead who will probably leave.
func (p *pace) lessLeavers(wait time.Duration) time.Duration {
	if p.leavers < leavingEvidence || p.waiterSeconds == 0 {
		return wait
	}
	// The queue ahead shrinks at its head at a steady pace, and everywhere in proportion to its length.
	leaving := p.leavers / p.waiterSeconds
	seconds := math.Log1p(leaving*wait.Seconds()) / leaving
	return time.Duration(seconds * float64(time.Second))
}
