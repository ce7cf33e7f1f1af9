package crowd

import (
	"container/heap"
	"context"
	"slices"
	"time"
)

// maxLastPolls bounds the short polls that replace long ones at the end of a run. A few show whether
// the room still responds, and all would be a burst that no real crowd sends.
const maxLastPolls = 16

// Class is a kind of request whose latency is judged separately.
type Class uint8

// The classes.
const (
	FirstVisits      Class = iota // until the buyer has a place
	Polls                         // with reloads
	AdmittedRequests              // Enter and Release
	Classes                       // the number of classes
)

func (v Verb) class() Class {
	switch v {
	case Join:
		return FirstVisits
	case Enter, Release:
		return AdmittedRequests
	default:
		return Polls
	}
}

// Timing is one request with all its retries. It starts when the request was due, so it includes
// the wait for a worker, and a slow room cannot hide by slowing the crowd.
type Timing struct {
	Class    Class
	Due, End time.Duration
	Served   bool // false if it failed and is not retried, or if the run ended first
}

func (r *run) report(verb Verb, due, end time.Duration, served bool) {
	if r.Options.Timed != nil {
		r.Options.Timed(Timing{Class: verb.class(), Due: due, End: end, Served: served})
	}
}

// time reports a request, unless it stays due or was meant to wait.
func (r *run) time(x *exchange) {
	if x.Verb == LongPoll {
		return
	}
	r.Slowest = max(r.Slowest, x.answered-x.sent)
	if x.State != Unknown || x.Deferred {
		r.report(x.Verb, x.due, x.answered, x.Problem == "" || x.Deferred)
	}
}

// end gives the requests that were due before Duration the time of Grace. Otherwise a room that
// stopped responding shortly before would go unnoticed.
func (r *run) end(ctx context.Context) error {
	r.ending = true
	r.timers = slices.DeleteFunc(r.timers, func(t timer) bool { return !r.outlasts(t) })
	heap.Init(&r.timers)
	return r.loop(ctx, r.now()+r.Options.Grace)
}

// outlasts reports whether a request is still sent after Duration.
func (r *run) outlasts(t timer) bool { return t.due < r.Options.Duration && t.verb != LongPoll }

// pollOnceMore replaces a long poll that the end of the run has canceled. Its silence proves nothing.
func (r *run) pollOnceMore(buyer int) {
	if r.lastPolls < maxLastPolls {
		r.lastPolls++
		heap.Push(&r.timers, timer{at: r.now(), due: r.Options.Duration - 1, buyer: buyer, verb: Poll})
	}
}

// abandon waits for the canceled requests in flight. If the run has had its full time, it reports
// these and all others that are still due as not served.
func (r *run) abandon(fullTime bool) {
	end := r.now()
	for range r.working + r.parked {
		x := <-r.replies
		if fullTime && x.Verb != LongPoll {
			r.Slowest = max(r.Slowest, end-x.sent)
			r.report(x.Verb, x.due, end, false)
		}
	}
	if !fullTime {
		return
	}
	for _, t := range r.timers {
		r.report(t.verb, t.due, end, false)
	}
	for buyer := r.arrived; buyer < r.Due; buyer++ {
		r.report(Join, r.arrival(buyer), end, false)
	}
}
