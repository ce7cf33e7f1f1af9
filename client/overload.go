package client

import (
	"hash/maphash"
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

	overloadSlots = 1024 // keys share them by their hash

	// A shortened call leaves minMargin before its context's deadline, or 1/maxLeadShare of its time if that is less. A slow link adds to that.
	maxLeadShare = 5
)

var overloadSeed = maphash.MakeSeed()

// overloads estimates for which keys the calls of a broker time out in numbers. Each slot has the instant at which its timeouts stop
// counting. Broker.mu guards it.
type overloads [overloadSlots]instant

func (o *overloads) slot(key string) *instant {
	return &o[maphash.String(overloadSeed, key)%overloadSlots]
}

// countTimeout counts a timeout for each key of r.
func (o *overloads) countTimeout(r *request, now instant) {
	for key := range r.eachKey {
		until := o.slot(key)
		*until = min(max(*until, now)+timeoutWeight, now+maxOverload)
	}
}

// affect reports whether a key of r is overloaded.
func (o *overloads) affect(r *request, now instant) bool {
	for key := range r.eachKey {
		if *o.slot(key) > now+overloadLevel {
			return true
		}
	}
	return false
}

func (r *request) eachKey(yield func(string) bool) {
	if r.keys == nil {
		yield(r.key)
		return
	}
	slices.Values(r.keys)(yield)
}

// endsWithContext reports whether r waits, and its context's deadline comes before its own.
func (r *request) endsWithContext() bool {
	return r.wait > 0 && r.patience != 0 && r.patience < r.deadline
}

// earlyLastCall returns when r leaves the queue if it is shortened.
func (r *request) earlyLastCall() instant {
	return r.patience - min(minMargin, (r.patience-r.start)/maxLeadShare)
}

// shorten moves the last call of an acquire before the deadline of its context.
func (r *request) shorten() {
	r.deadline = min(r.earlyLastCall()+minMargin, r.deadline)
	r.shortened = true
}
