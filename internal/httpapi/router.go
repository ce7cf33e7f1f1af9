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
	until, giveUp := began.Add(req.Wait), began.Add(leaderWait)
	req.Timeout = leaderWait
	for backoff := firstRetry; ; began = time.Now() {
		e := r.epoch.Load()
		result := r.attempt(ctx, e, req)
		if result.Outcome != NotLeader && (result.Outcome != Unknown || !req.Op.repeatable()) {
			return result
		}
		if req.Wait > 0 {
			giveUp = giveUp.Add(time.Since(began)) // time spent parked was not spent without a leader
		}
		select {
		case <-e.ctx.Done():
			backoff = firstRetry
		case <-time.After(min(backoff/2+rand.N(backoff/2), time.Until(giveUp))):
			backoff = min(2*backoff, lastRetry)
		case <-ctx.Done():
		}
		req = new(*req) // the abandoned attempt may still be reading the original
		req.Wait = max(0, time.Until(until))
		req.Timeout = leaderWait - max(0, time.Since(until))
		if ctx.Err() != nil || r.open.Err() != nil || req.Timeout <= 0 || !time.Now().Before(giveUp) {
			return Result{Outcome: Unknown}
		}
	}
}

func (r *router) attempt(ctx context.Context, e *epoch, req *Request) Result {
	switch {
	case e.Self:
		return r.backend.Execute(ctx, req)
	case e.Leader == Leader{}:
		return Result{Outcome: NotLeader}
	}
	e.mu.Lock()
	if e.link == nil || e.link.ctx.Err() != nil {
		e.link = openLink(e.ctx, r.backend)
	}
	l := e.link
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, req.Wait+req.Timeout)
	defer cancel()
	return l.execute(ctx, req)
}
