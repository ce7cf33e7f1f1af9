package httpapi

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Leader identifies the node that executes requests. The zero value means that none is known.
type Leader struct {
	Self        bool
	Incarnation [16]byte
}

// SetLeader redirects requests, including the long polls that are parked on the previous leader. It does not block, and must
// not be called concurrently with itself.
func (a *API) SetLeader(l Leader) { a.router.setLeader(l) }

// router delivers each request to the current leader.
type router struct {
	backend Backend
	open    context.Context
	close   context.CancelFunc
	epoch   atomic.Pointer[epoch]

	ownClock leaderClock // for the epochs in which this node leads
}

// epoch is the period during which this node knows one leader.
type epoch struct {
	Leader
	ctx context.Context
	end context.CancelFunc

	mu   sync.Mutex
	link *link // nil until the first forwarded request
}

func newRouter(backend Backend) *router {
	r := &router{backend: backend}
	r.open, r.close = context.WithCancel(context.Background())
	r.setLeader(Leader{})
	return r
}

func (r *router) setLeader(l Leader) {
	previous := r.epoch.Load()
	if previous != nil && previous.Leader == l {
		return
	}
	next := &epoch{Leader: l}
	next.ctx, next.end = context.WithCancel(r.open)
	r.epoch.Store(next)
	if previous != nil {
		previous.end()
	}
}

// execute has the leader run req, and retries where that is safe. It returns Unknown after leaderWait without a leader.
func (r *router) execute(ctx context.Context, req *Request) Result {
	began := time.Now()
	until := began.Add(req.Wait)
	giveUp := began.Add(leaderWait)
	backoff := firstRetry
	req.Timeout = leaderWait
	for ; ; began = time.Now() {
		e := r.epoch.Load()
		result := r.attempt(ctx, e, req)
		e.chargeAttempt(ctx, &result, began, until)
		if !retryable(req.Op, result.Outcome) {
			return result
		}
		if req.Wait > 0 {
			giveUp = giveUp.Add(time.Since(began)) // time spent parked was not spent without a leader
		}
		if result.Outcome != Overtaken {
			backoff = e.pause(ctx, backoff, until, giveUp)
		}
		req = new(*req) // the abandoned attempt may still be reading the original
		req.seenOn = nil
		req.Wait = max(0, time.Until(until))
		req.Timeout = leaderWait - max(0, time.Since(until))
		canceled := ctx.Err() != nil || r.open.Err() != nil
		outOfTime := req.Timeout <= 0 || !time.Now().Before(giveUp)
		if canceled || outOfTime {
			return Result{Outcome: Unknown}
		}
	}
}

func retryable(op Op, outcome Outcome) bool {
	if outcome == Unknown {
		return !op.Writes() && op != ReportLoad // a repeated report would count twice
	}
	return outcome == NotLeader || outcome == Overtaken
}

// pause waits before a retry, at most until the leader changes. It returns the next backoff. until ends the requested wait.
func (e *epoch) pause(ctx context.Context, backoff time.Duration, until, giveUp time.Time) time.Duration {
	began := time.Now()
	defer func() { addDelays(ctx, &Delays{Leader: timeBeyond(began, until)}) }()
	jittered := backoff/2 + rand.N(backoff/2)
	select {
	case <-e.ctx.Done():
		return firstRetry
	case <-time.After(min(jittered, time.Until(giveUp))):
	case <-ctx.Done():
	}
	return min(2*backoff, lastRetry)
}

func (r *router) attempt(ctx context.Context, e *epoch, req *Request) Result {
	switch {
	case e.Self:
		return r.ownClock.send(ctx, req, r.backend.Execute)
	case e.Leader == Leader{}:
		return Result{Outcome: NotLeader}
	}
	l := e.connect(r.backend)
	timeout := req.Wait + req.Timeout
	if req.Op == Batch {
		timeout += partialReplyWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return l.clock.send(ctx, req, l.execute)
}

// connect returns the link to the leader, and replaces one that has failed.
func (e *epoch) connect(backend Backend) *link {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.link == nil || e.link.ctx.Err() != nil {
		e.link = openLink(e.ctx, backend)
	}
	return e.link
}

// leaderPath is how a request would now reach the leader.
type leaderPath struct {
	isHere bool
	clock  *leaderClock // nil without a leader
	seen   *Clock       // its reading
}

func (r *router) currentPath() leaderPath {
	e := r.epoch.Load()
	switch {
	case e.Self:
		return leaderPath{true, &r.ownClock, r.ownClock.read()}
	case e.Leader == Leader{}:
		return leaderPath{}
	}
	clock := &e.connect(r.backend).clock
	return leaderPath{false, clock, clock.read()}
}

// leaderClock is a recent Result.Clock of one leader process.
type leaderClock struct{ reading atomic.Int64 }

func (c *leaderClock) read() *Clock { return &Clock{time.Duration(c.reading.Load())} }

func (c *leaderClock) note(result *Result) {
	if result.Clock != 0 {
		c.reading.Store(int64(result.Clock))
	}
}

// send executes req. It sends a creation or change only for a caller that still waits, and sets Request.CallerSeen.
func (c *leaderClock) send(ctx context.Context, req *Request, execute func(context.Context, *Request) Result) Result {
	isChecked := req.seenOn == c && ctx.Err() == nil
	if req.acquires() && !isChecked {
		req.CallerSeen = c.read() // before the check, so that the caller was there afterwards
		if callerLeft(ctx) {
			return Result{Outcome: Unknown}
		}
	}
	result := execute(ctx, req)
	c.note(&result)
	return result
}
