package load

import (
	"math"
	"time"
)

const never = time.Duration(math.MaxInt64)

// lag measures how late the generator is through its own fault. An acquire in the backlog may also be waiting for the server. The
// generator then sleeps, so the backlog is timed by a clock that stops during its sleep, and during a failover.
type lag struct {
	longest  time.Duration
	slept    time.Duration // in all
	late     time.Duration // of the actor that is being let in
	expected time.Duration // when the next Step should begin at the latest
}

// Lag returns the longest delay that the generator has caused, in sending a request or in looking at the replies. Time in which it
// only waited for the server does not count.
func (c *Crowd) Lag() time.Duration { return c.lag.longest }

// failingOver reports whether the crowd is reconnecting, or hears nothing while it asks the members for a new leader.
func (c *Crowd) failingOver() bool {
	silent := c.at < c.lookout.until && c.at-c.lookout.heard >= lookoutAfter
	return silent || len(c.redial.due) > 0 || c.redial.dialing()
}

func (l *lag) note(delay time.Duration) { l.longest = max(l.longest, delay) }

// due returns when an acquire that is made now should have been sent, in milliseconds on the clock that stops.
func (l *lag) due(now time.Duration) int32 {
	return int32((now - l.late - l.slept).Milliseconds())
}

// sent notes the lag of an acquire that is sent now.
func (l *lag) sent(due int32, now time.Duration) {
	awake := (now - l.slept).Truncate(time.Millisecond)
	l.note(awake - time.Duration(due)*time.Millisecond)
}
