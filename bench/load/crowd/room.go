package crowd

import (
	"context"
	"time"
)

// Room is how buyers talk to a waiting room. To record a history, wrap one.
type Room interface {
	// Ask sends one request, without retrying. Calls are concurrent, but never for the same buyer. A failure that a buyer would
	// retry is a Reply in state Unknown; an error ends the run.
	Ask(ctx context.Context, q Request) (Reply, error)
}

// Verb is what a buyer asks for.
type Verb uint8

// The verbs, in the order in which a buyer uses them.
const (
	Join     Verb = iota // take a place
	Poll                 // ask without waiting
	Reload               // the same, for which a browser loads the whole page
	LongPoll             // ask and wait; sent only after a reply with Chain
	Enter                // load the shop's page; sent only after a reply with Enter
	Release              // end the visit
)

// Request is one request of a buyer.
type Request struct {
	Buyer  int // from 0, in order of arrival
	Kind   Kind
	Verb   Verb
	Serial uint64 // from the reply to Join
}

// State is what a reply says about a buyer's place.
type State uint8

// The states.
const (
	Unknown State = iota // no response, or no leader: the request may have taken effect, and is repeated
	Waiting
	Held
	Gone // ended; also the reply to a successful Release
)

// Reply is a room's response. A zero field is one that the room did not report.
type Reply struct {
	State     State
	Serial    uint64
	ID        string // of the reservation, as a waiting page shows it
	Token     uint64
	OpensIn   time.Duration // during a countdown
	ETA       time.Duration
	PollAfter time.Duration // the pause before the next poll or retry
	ExpiresIn time.Duration
	Chain     bool   // follow up at once with a LongPoll, which a hidden tab does not delay
	Enter     bool   // the admitted buyer follows up at once with Enter
	Deferred  bool   // the state is Unknown because a rule makes this buyer wait outside, which is no failure
	Ended     string // why the place is Gone
	Problem   string // why the request has failed; it is repeated only in state Unknown
}
