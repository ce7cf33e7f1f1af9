package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// In an overloaded FIFO queue, the first waiter is always one whose time is just ending. If that time is its context's, the work is
// canceled too, so the key goes from one such waiter to the next without being used. Calls for such a key therefore leave early.
const (
	// A key is overloaded while its timeouts, which each count for timeoutWeight, add up to more than overloadLevel. That takes 21
	// timeouts at once, or over 20 a second, and lasts for up to 2 s after the last.
	timeoutWeight = 50 * time.Millisecond
	overloadLevel = time.Second
	maxOverload   = 3 * time.Second

	// maxCountedKeys bounds the memory of the counters. Further keys are not counted until a sweep has made room.
	maxCountedKeys = 4096
	sweepInterval  = time.Second

	// A shortened call leaves minMargin before its context's deadline, or 1/maxLeadShare of its time if that is less. A slow link adds to that.
	maxLeadShare = 5
	// A grant is late in the last 1/lateShare of its context's time.
	lateShare = 100
)

// overloads estimates for which keys the calls of a broker time out in numbers. Broker.mu guards it.
type overloads struct {
	until     map[string]instant // when the timeouts of a key stop counting
	nextSweep instant
}

// add counts weight for each key. A negative weight takes timeouts back.
func (o *overloads) add(keys []string, weight time.Duration, now instant) {
	if now >= o.nextSweep {
		o.nextSweep = now + sweepInterval
		maps.DeleteFunc(o.until, func(_ string, until instant) bool { return until <= now })
	}
	for _, key := range keys {
		until, counted := o.until[key]
		if counted || len(o.until) < maxCountedKeys {
			o.until[key] = min(max(until, now)+weight, now+maxOverload)
		}
	}
}

// affect reports whether a key of r is overloaded.
func (o *overloads) affect(r *request, now instant) bool {
	return slices.ContainsFunc(r.keyList(), func(key string) bool { return o.until[key] > now+overloadLevel })
}

// shorten makes r leave the queue before the deadline of its context, if a key of r is overloaded.
// A call is checked when it begins, so that a server can learn of its shorter wait, and again when it would have to leave.
func (o *overloads) shorten(r *request, now instant) {
	if r.endsWithContext() && now < r.patience && o.affect(r, now) {
		r.leaveAt = min(r.leaveAt, r.earlyLeave())
		r.shortened = true
	}
}

// earlyLeave returns the value of leaveAt for a shortened call.
func (r *request) earlyLeave() instant {
	return r.patience - min(minMargin, (r.patience-r.start)/maxLeadShare)
}

// countFailure counts r if it has timed out. A shortened call might have been in time, so it can prolong an overload, but not start one.
func (o *overloads) countFailure(r *request, now instant) {
	timedOut := r.wait > 0 && errors.Is(r.err, ErrTimeout)
	if timedOut && (!r.shortened || o.affect(r, now)) {
		o.add(r.keyList(), timeoutWeight, now)
	}
}

// countGrant takes back the timeouts that shortening alone explains. If calls lose a fifth of their time, one times out for every
// five that are granted, even if all would have been in time.
func (o *overloads) countGrant(r *request, now instant) {
	if r.shortened {
		allowed := r.patience - r.start
		lost := min(r.patience-r.lastCall(r.joined), allowed)
		o.add(r.keyList(), -timeoutWeight*lost/allowed, now)
	}
}

// isLate reports whether a grant of r comes in the last moment of its context.
func (r *request) isLate(now instant) bool {
	return r.patience != 0 && now > r.patience-(r.patience-r.start)/lateShare
}

// countIfWasted counts a late grant as a timeout once its context has run out. In a moderate overload, hardly any call times out in
// the queue. Broker.mu is held.
func (t *Ticket) countIfWasted() {
	if t.late && errors.Is(t.parent.Err(), context.DeadlineExceeded) {
		t.late = false
		t.broker.overloads.add(t.Keys(), timeoutWeight, t.broker.now())
	}
}

// endsWithContext reports whether r waits, and its context's deadline comes before its own.
func (r *request) endsWithContext() bool {
	return r.wait > 0 && r.patience != 0 && r.patience < r.deadline
}
