package crowd

import (
	"math/rand/v2"
	"time"
)

// Kind is how a buyer behaves. Every buyer follows the hint at first, and changes to its kind at a uniformly random time between
// the start and its ideal admission.
type Kind uint8

// The kinds of buyer.
const (
	Attentive Kind = iota // keeps following the hint
	Leaves                // stops polling, and tells no one
	Hides                 // polls once per Habits.HiddenGap, as a hidden tab does
	Sleeps                // stops once, and then follows the hint again
	Rare                  // polls once per Habits.RareGap
	Kinds                 // the number of kinds
)

func (k Kind) String() string {
	return [Kinds]string{"attentive", "leaves", "hides", "sleeps", "rare"}[k]
}

// Mix gives the share of each kind. The remainder is attentive.
type Mix struct {
	Leave float64 `json:"leave"`
	Hide  float64 `json:"hide"`
	Sleep float64 `json:"sleep"`
	Rare  float64 `json:"rare"`
}

// Mixed returns the crowd that the benchmarks call mixed.
func Mixed() Mix { return Mix{Leave: 0.4, Hide: 0.2, Sleep: 0.1} }

// Valid reports whether no share is negative and they add up to at most 1.
func (m Mix) Valid() bool {
	const rounding = 1e-9
	return min(m.Leave, m.Hide, m.Sleep, m.Rare) >= 0 && m.Leave+m.Hide+m.Sleep+m.Rare <= 1+rounding
}

func (m Mix) draw(random *rand.Rand) Kind {
	dice := random.Float64()
	for kind, share := range [Kinds]float64{Leaves: m.Leave, Hides: m.Hide, Sleeps: m.Sleep, Rare: m.Rare} {
		if dice < share {
			return Kind(kind)
		}
		dice -= share
	}
	return Attentive
}

// Habits are the gaps between the requests of buyers who do not follow the hint.
type Habits struct {
	HiddenGap, RareGap          time.Duration
	ShortestSleep, LongestSleep time.Duration
}

// realHabits are those of browsers and phones.
var realHabits = Habits{HiddenGap: time.Minute, RareGap: 2 * time.Minute, ShortestSleep: time.Minute, LongestSleep: 4 * time.Minute}

// Stage is how far a buyer has come.
type Stage uint8

// The stages.
const (
	Outside Stage = iota // has no place yet
	Queued
	Inside
	Served // was admitted, and has ended its visit
	Left   // stopped polling
	Lost   // found its place gone
	Stages // the number of stages
)

// Buyer is what one buyer has seen. Times count from the start of the run.
type Buyer struct {
	Kind          Kind
	Stage         Stage
	Serial, Token uint64
	Ended         string // why it is Lost
	Deferred      bool   // a rule has made it wait outside, at least once

	JoinSent, Joined time.Duration // its place was created between these
	LastWaiting      time.Duration // when it sent the last request that was answered with Waiting
	Admitted         time.Duration // when it learned of its permit
	HeldUntil        time.Duration // the permit was neither released nor expired before this

	// Punctual means that it cannot have been overdue so far. PunctualUntil is the last LastWaiting at which that was true.
	Punctual      bool
	PunctualUntil time.Duration

	asked     bool          // it has sent a request
	changeAt  time.Duration // when it starts to behave as its kind
	slept     bool
	leaveAt   time.Duration // when its visit ends
	overdueAt time.Duration // a request that is answered before this is on time
	estimates []estimate    // of attentive buyers only
}

// estimate is an ETA and when it was received.
type estimate struct{ at, eta time.Duration }

// WasAdmitted reports whether the buyer has received a permit.
func (b *Buyer) WasAdmitted() bool { return b.Stage == Inside || b.Stage == Served }

// MayHaveReservation reports whether the room may still have a reservation of the buyer.
func (b *Buyer) MayHaveReservation() bool { return b.asked && b.Stage != Served && b.Stage != Lost }

// behavior returns the kind that b acts as at that time.
func (b *Buyer) behavior(now time.Duration) Kind {
	if now < b.changeAt || b.slept {
		return Attentive
	}
	return b.Kind
}

// note records the reply to a Join or a poll, in state Waiting or Held.
func (b *Buyer) note(x *exchange, claim time.Duration) {
	if b.Stage == Outside {
		b.Serial, b.Joined, b.Punctual = x.Reply.Serial, x.answered, true
		b.LastWaiting = b.JoinSent
		b.overdueAt = b.JoinSent + claim
	}
	onTime := x.answered <= b.overdueAt
	if x.Verb == LongPoll { // a parked poll is never overdue; half the claim time allows for its way to the server
		onTime = x.sent+claim/2 <= b.overdueAt
	}
	b.Punctual = b.Punctual && onTime
	if x.State == Held {
		b.Token, b.Admitted = x.Token, x.answered
		return
	}
	b.LastWaiting = x.sent
	b.overdueAt = x.sent + x.PollAfter + claim
	if x.Verb == LongPoll { // the hint counts from the end of the wait
		b.overdueAt = max(b.overdueAt, x.answered+claim/2)
	}
	if b.Punctual {
		b.PunctualUntil = x.sent
	}
	if b.Kind == Attentive && x.ETA > 0 {
		b.estimates = append(b.estimates, estimate{x.answered, x.ETA})
	}
}

// nextPoll returns how long b waits after the reply r, and how it then asks.
func (b *Buyer) nextPoll(now time.Duration, r Reply, h Habits, random *rand.Rand) (time.Duration, Verb) {
	behavior := b.behavior(now)
	switch {
	case behavior == Sleeps:
		b.slept = true
		return between(random, h.ShortestSleep, h.LongestSleep), Poll
	case behavior == Rare:
		return h.RareGap, Poll
	case r.Chain:
		return 0, LongPoll
	case behavior == Hides:
		return max(h.HiddenGap, r.PollAfter), Poll
	case r.PollAfter == 0:
		return retryAfter, Poll
	}
	return r.PollAfter, Poll
}

func between(random *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(random.Float64()*float64(high-low))
}
