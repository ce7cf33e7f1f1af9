package client

import (
	"container/heap"
	"math"

	"github.com/ticketing-go/ticketing/codec"
)

// The send windows bound what one connection has written and the server has not answered. Without them a burst of callers
// would delay other clients, and the server would close the connection as a slow reader.
const (
	acquireWindow = 256  // slots for resumable acquires and cancellations; a frame takes one per slotBytes of keys
	slotBytes     = 256  // bytes
	releaseWindow = 1024 // releases and renewals
)

// rank orders the requests in a sendQueue: by class, then by order.
type rank struct {
	class uint8
	order uint64
}

const (
	// Releases go first, in call order, because the next acquire may be for the same key.
	releaseClass = iota
	// Cancellations go newest first, or the server would grant the key to each canceled waiter in succession.
	cancelClass
	// Acquires go oldest first, so that after a failover no waiter overtakes one that is still to be sent.
	acquireClass
)

// sendQueue is a priority queue of unwritten requests. Broker.mu guards it.
type sendQueue []*request

// Len implements heap.Interface.
func (q *sendQueue) Len() int { return len(*q) }

// Less implements heap.Interface.
func (q *sendQueue) Less(i, j int) bool {
	a, b := (*q)[i].rank, (*q)[j].rank
	if a.class != b.class {
		return a.class < b.class
	}
	return a.order < b.order
}

// Swap implements heap.Interface.
func (q *sendQueue) Swap(i, j int) {
	all := *q
	all[i], all[j] = all[j], all[i]
	all[i].index, all[j].index = i, j
}

// Push implements heap.Interface.
func (q *sendQueue) Push(x any) {
	r, _ := x.(*request)
	r.queued, r.index = true, len(*q)
	*q = append(*q, r)
}

// Pop implements heap.Interface.
func (q *sendQueue) Pop() any {
	last := len(*q) - 1
	r := (*q)[last]
	(*q)[last], r.queued = nil, false
	*q = (*q)[:last]
	return r
}

// drain removes all requests and returns them in no particular order.
func (q *sendQueue) drain() []*request {
	all := *q
	*q = nil
	for _, r := range all {
		r.queued = false
	}
	return all
}

func (b *Broker) queueOf(r *request) *sendQueue {
	if r.session == nil {
		return &b.pending
	}
	return &r.session.queue
}

// enqueue adds r to the queue of its session, or to the broker's if it has none. mu is held.
func (b *Broker) enqueue(r *request) {
	switch {
	case r.why != nil:
		r.rank = rank{cancelClass, math.MaxUint64 - r.owner}
	case r.op == codec.Acquire:
		r.rank = rank{acquireClass, r.owner}
	case r.rank.order == 0:
		b.releases++
		r.rank = rank{releaseClass, b.releases}
	}
	heap.Push(b.queueOf(r), r)
}

// withdraw removes r from its queue, if it is in one. mu is held.
func (b *Broker) withdraw(r *request) {
	if r.queued {
		heap.Remove(b.queueOf(r), r.index)
	}
}

// sendable reports whether the head of the queue fits its send window. mu is held.
func (s *session) sendable() bool {
	switch {
	case len(s.queue) == 0:
		return false
	case s.queue[0].op == codec.Acquire:
		return s.inFlight < acquireWindow
	}
	return len(s.tokens) < releaseWindow
}

// slots returns how much of the acquire window r takes. The base protocol does not acknowledge a queued acquire, so it has
// no window.
func (s *session) slots(r *request) int {
	if r.op != codec.Acquire || !s.places {
		return 0
	}
	return 1 + len(r.set)/slotBytes
}
