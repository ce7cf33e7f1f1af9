package raftglue

import (
	"fmt"
	"slices"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// answerRemove takes the incarnation that q names out of a slot. It succeeds if that member is already gone.
func (n *Node) answerRemove(q *peers.Question) *peers.Reply {
	c, no := n.leading()
	if no != nil {
		return no
	}
	if size := n.now.Load().size; q.Slot < 0 || q.Slot >= size {
		return &peers.Reply{Error: fmt.Sprintf("slot %d is empty: this cluster has slots 0..%d", q.Slot, size-1)}
	}
	if q.Inc == (peers.Incarnation{}) {
		return &peers.Reply{Error: "the removal names no incarnation: upgrade the command `ticketing`; nothing was changed"}
	}
	n.membership.changing.Lock()
	defer n.membership.changing.Unlock()
	pending := &peers.Reply{Error: "a membership change is pending: retry", Retry: true}
	v, err := n.probe(c)
	if err != nil {
		return pending
	}
	i := slices.IndexFunc(v.seats, func(s seat) bool { return s.Slot == q.Slot && s.Inc == q.Inc })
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
	return n.removeSeat(c, v, v.seats[i])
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
