package server

import "context"

// quorum is a member's contact with the other voters. Any goroutine may use it.
type quorum interface {
	// HeardMajority reports whether this node leads and has recently heard from a quorum, so that no other node can lead yet.
	HeardMajority() bool
	// Leads reports whether this node leads, with or without a quorum.
	Leads() bool
	// AwaitMajority waits until HeardMajority is true. It returns false if the leadership or ctx ends first.
	AwaitMajority(ctx context.Context) bool
}

// HeardMajority implements quorum.
func (m *member) HeardMajority() bool {
	n := m.node.Load()
	return n != nil && n.HeardMajority()
}

// Leads implements quorum.
func (m *member) Leads() bool {
	n := m.node.Load()
	return n != nil && n.Leads()
}

// AwaitMajority implements quorum.
func (m *member) AwaitMajority(ctx context.Context) bool {
	n := m.node.Load()
	return n != nil && n.AwaitMajority(ctx)
}

// inTouch is false on a member that has not recently heard from a quorum as its leader.
func (h *host) inTouch() bool { return h.quorum == nil || h.quorum.HeardMajority() }

// awaitQuorum waits until inTouch is true, and returns false if the leadership or ctx ends first. It must not be called with the turn.
func (h *host) awaitQuorum(ctx context.Context) bool {
	return h.quorum == nil || h.quorum.AwaitMajority(ctx)
}

// resumeWithQuorum kicks a loop that holds back a grant, once the quorum is heard or the leadership ends.
func (h *host) resumeWithQuorum(loop int) {
	l := h.links[loop]
	if l.awaitsQuorum.Swap(true) {
		return
	}
	go func() { // ends with the leadership at the latest
		h.awaitQuorum(context.Background())
		l.awaitsQuorum.Store(false) // before the kick, after which the loop may have to wait again
		h.resume(loop)
	}()
}
