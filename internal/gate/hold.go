package gate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// holdTimeout is how long a request that cannot show the waiting page is kept for its turn. It covers one grant at 6/m.
const holdTimeout = 12 * time.Second

// hold joins or polls, and keeps the request until its turn if that is near. A delay makes clients give up and retry, so it passes
// an unsafe request only if its sender is still there and has sent no later one.
func (g *Gate) hold(q *request) {
	id, arrival := q.visitor.id, g.holds.arrivals.Add(1)
	share, mayHold := g.allowances.held.enter(owner{visit: id})
	if mayHold {
		defer share.release()
		mayHold = q.watchSender()
	}
	if !q.isSafe() {
		g.holds.displace(id, arrival)
	}
	q.place = g.locate(q, retry)
	if mayHold && q.place.isWithin(holdTimeout) {
		g.awaitTurn(q, id, arrival)
	}
	if q.r.Context().Err() != nil {
		q.admitted = false
	}
}

func (g *Gate) awaitTurn(q *request, id, arrival uint64) {
	ctx, cancel := context.WithCancel(q.r.Context())
	defer cancel()
	defer time.AfterFunc(g.cfg.timeouts.hold, cancel).Stop()
	if !q.isSafe() && !g.holds.add(id, heldRequest{arrival, cancel}) {
		return
	}
	if p, v, granted := g.room.await(ctx, q.visitor); granted {
		q.place, q.visitor = p, v
		g.useVisit(q)
	}
	if !q.isSafe() && !g.holds.remove(id, arrival) {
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
