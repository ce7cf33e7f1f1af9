package gate

import (
	"context"
	"sync"
	"time"
)

// holdTimeout is how long a request that cannot show the waiting page is kept for its turn. It covers one grant at 6/m.
const holdTimeout = 12 * time.Second

// hold joins or polls, and keeps the request until its turn if that is near. A delay makes clients give up and retry, so it passes
// an unsafe request only if its sender is still there and has sent no later one.
func (g *Gate) hold(q *request) {
	id := q.visitor.id
	share, mayHold := g.allowances.held.enter(owner{visit: id})
	if mayHold {
		defer share.release()
		mayHold = q.watchSender()
	}
	if !q.isSafe() {
		g.holds.displace(id)
	}
	q.place = g.locate(q, retry)
	if mayHold && q.place.isWithin(holdTimeout) {
		g.awaitTurn(q, id)
	}
	if q.r.Context().Err() != nil {
		q.admitted = false
	}
}

func (g *Gate) awaitTurn(q *request, id uint64) {
	ctx, cancel := context.WithCancel(q.r.Context())
	defer cancel()
	defer time.AfterFunc(g.cfg.timeouts.hold, cancel).Stop()
	if !q.isSafe() {
		g.holds.add(id, q, cancel)
	}
	if p, v, granted := g.room.await(ctx, q.visitor); granted {
		q.place, q.visitor = p, v
		g.useVisit(q)
	}
	if !q.isSafe() && !g.holds.remove(id, q) {
		q.admitted = false
	}
}

// holds has the one unsafe request that is held for each ticket. The latest wins, because after a double click or a timeout, that
// is the one whose response the client reads.
type holds struct {
	mu     sync.Mutex
	latest map[uint64]heldRequest
}

type heldRequest struct {
	request *request
	cancel  context.CancelFunc
}

func (h *holds) displace(id uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.displaceLocked(id)
}

func (h *holds) displaceLocked(id uint64) {
	if earlier, ok := h.latest[id]; ok {
		earlier.cancel()
		delete(h.latest, id)
	}
}

func (h *holds) add(id uint64, q *request, cancel context.CancelFunc) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.displaceLocked(id)
	if h.latest == nil {
		h.latest = map[uint64]heldRequest{}
	}
	h.latest[id] = heldRequest{q, cancel}
}

// remove reports whether q was still the ticket's held request.
func (h *holds) remove(id uint64, q *request) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest[id].request != q {
		return false
	}
	delete(h.latest, id)
	return true
}
