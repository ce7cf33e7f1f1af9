package raftglue

import (
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/peers"
)

// answerRemove takes at most one member out of a slot: the incarnation that q names, or else the one that has been there longest.
// It succeeds if that member is already gone.
func (n *Node) answerRemove(q *peers.Question) *peers.Reply {
	c, no := n.leading()
	if no != nil {
		return no
	}
	if size := n.now.Load().size; q.Slot < 0 || q.Slot >= size {
		return &peers.Reply{Error: fmt.Sprintf("slot %d is empty: this cluster has slots 0..%d", q.Slot, size-1)}
	}
	ms := &n.membership
	ms.changing.Lock()
	defer ms.changing.Unlock()
	named := q.Inc != peers.Incarnation{}
	if !named && ms.isRetry(q.Slot) {
		return &peers.Reply{}
	}
	pending := &peers.Reply{Error: "a membership change is pending: retry", Retry: true}
	v, err := n.probe(c)
	if err != nil {
		return pending
	}
	i := slices.IndexFunc(v.seats, func(s seat) bool { return s.Slot == q.Slot && (!named || s.Inc == q.Inc) })
	if i < 0 {
		// A deposed leader may not know of the member yet.
		if n.await(c.raft.Barrier(n.peerTimeout())) != nil {
			return pending
		}
		return &peers.Reply{}
	}
	if !v.agreed() {
		return pending
	}
	reply := n.removeSeat(c, v, v.seats[i])
	if !named && reply.Error == "" {
		ms.noteRemoval(q.Slot)
	}
	return reply
}

// removeSeat requires membership.changing.
func (n *Node) removeSeat(c *consensus, v *view, s seat) *peers.Reply {
	id := serverID(s.Member)
	if live := v.liveVoters(id); s.voter && live < majority(v.size) {
		return &peers.Reply{Error: fmt.Sprintf("removing slot %d would leave %d live voters of %d members, too few for a quorum; "+
			"restore another member first", s.Slot, live, v.size)}
	}
	if id == v.self {
		if err := n.handOver(c); err != nil {
			return &peers.Reply{Error: err.Error() + ": retry"}
		}
		return &peers.Reply{Error: "transferring leadership first; retry", Retry: true}
	}
	if err := n.change(c, change{kind: removeMember, id: id}); err != nil {
		return &peers.Reply{Error: err.Error() + ": retry", Retry: true}
	}
	n.log.Info("membership changed", "change", removeMember.String(), "member", string(id))
	return &peers.Reply{}
}

// isRetry reports whether a removal without an incarnation repeats one whose reply was lost. The command lines that send those,
// before 1.3.0, list the members after a successful removal, and never between two attempts.
func (ms *membership) isRetry(slot int) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	at := ms.removedUnlisted[slot]
	return !at.IsZero() && time.Since(at) < replaceLasts
}

func (ms *membership) noteRemoval(slot int) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.removedUnlisted[slot] = time.Now()
}

func (ms *membership) noteListing() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	clear(ms.removedUnlisted[:])
}
