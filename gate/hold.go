package gate

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// A request that cannot show the waiting page is held if its turn is near.
const (
	// assetHold is the limit for a page's asset, whose refusal would break the page. It covers one grant at 6/m.
	assetHold = 12 * time.Second
	// callHold is the limit for any other request. A longer delay makes programs time out and buyers click again, and a front
	// proxy need not tell the gate that the sender has left.
	callHold = time.Second
)

// hold joins or polls, and keeps the request until its turn if that is near. It passes an unsafe request only within callHold, and
// only if its sender is still there and has sent no later one.
func (r *room) hold(q *request) {
	id, arrival := q.visitor.ID, r.holds.arrivals.Add(1)
	share, mayHold := r.allowances.held.enter(owner{visit: id})
	if mayHold {
		defer share.release()
		mayHold = q.watchSender()
	}
	if !q.isSafe() {
		r.holds.displace(id, arrival)
	}
	limit := callHold
	if q.isAsset() {
		limit = assetHold
	}
	deadline := time.Now().Add(cmp.Or(r.cfg.timeouts.hold, limit))
	q.place = r.locate(q, queue.Retry)
	if mayHold && q.place.IsWithin(limit) {
		r.awaitTurn(q, id, arrival, deadline)
	}
	late := !q.isSafe() && time.Now().After(deadline) // as when the join has waited for an election
	if late || q.r.Context().Err() != nil {
		q.admitted = false
	}
}

func (r *room) awaitTurn(q *request, id, arrival uint64, deadline time.Time) {
	// This cancels rather than sets a deadline, which the client would take for a silent server.
	ctx, cancel := context.WithCancel(q.r.Context())
	defer cancel()
	defer time.AfterFunc(time.Until(deadline), cancel).Stop()
	if !q.isSafe() && !r.holds.add(id, heldRequest{arrival, cancel}) {
		return
	}
	if p, v, granted := r.queue.Await(ctx, q.visitor); granted {
		q.place, q.visitor = p, v
		r.useVisit(q)
	}
	if !q.isSafe() && !r.holds.remove(id, arrival) {
		q.admitted = false
	}
}

// holds has the one unsafe request that is held for each ticket. The latest wins, because after a double click or a timeout, that
// is the one whose response the client reads.
type holds struct {
	arrivals atomic.Uint64 // numbers the requests, whose bodies and polls may finish in any order

	mu     sync.Mutex
	latest map[uint64]heldRequest
}

type heldRequest struct {
	arrival uint64
	cancel  context.CancelFunc
}

func (h *holds) displace(id, arrival uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.displaceLocked(id, arrival)
}

func (h *holds) displaceLocked(id, arrival uint64) {
	if held, ok := h.latest[id]; ok && held.arrival < arrival {
		held.cancel()
		delete(h.latest, id)
	}
}

// add reports false if a later request is held.
func (h *holds) add(id uint64, r heldRequest) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.displaceLocked(id, r.arrival)
	if _, taken := h.latest[id]; taken {
		return false
	}
	if h.latest == nil {
		h.latest = map[uint64]heldRequest{}
	}
	h.latest[id] = r
	return true
}

// remove reports whether the request was still the ticket's held one.
func (h *holds) remove(id, arrival uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest[id].arrival != arrival {
		return false
	}
	delete(h.latest, id)
	return true
}
