package raftglue

import (
	"context"

	"github.com/hashicorp/raft"
)

// A leader grants only while it hears a quorum, and otherwise waits. If that takes too long, it resigns. "Leader leases" in
// DESIGN.md has the argument.

// unheardTicks is for how many ticks of the role watcher, each half a leader lease, a leader may hear no quorum. A clock would
// also count the time for which the process was paused.
const unheardTicks = 10

// HeardMajority reports whether this node leads, and a quorum has acknowledged a message that it sent within
// Config.LeaderLease. It is false after a longer pause of the process. Any goroutine may call it.
func (n *Node) HeardMajority() bool {
	c := n.consensus.Load()
	return c != nil && c.leading.Load() && (n.standalone || c.heard.lately())
}

// Leads reports whether this node leads, whether or not it hears a quorum. Any goroutine may call it.
func (n *Node) Leads() bool {
	c := n.consensus.Load()
	return c != nil && c.leading.Load()
}

// AwaitMajority waits until HeardMajority is true. It returns false as soon as this node does not lead, or ctx ends.
func (n *Node) AwaitMajority(ctx context.Context) bool {
	if n.HeardMajority() {
		return true
	}
	c := n.consensus.Load()
	return c != nil && c.heard.await(ctx, c.leading.Load)
}

// leadsIn reports whether Raft leads in the given term, and this node has not resigned from it.
func (c *consensus) leadsIn(term uint64) bool {
	r := c.early.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && c.trans.terms.resigned.Load() != term
}

// resign ends the leadership of a term. Raft has no call for that, so the transport sends nothing more in that term: the others then
// elect a leader, and Raft steps down when its lease expires.
func (n *Node) resign(c *consensus, term uint64, reason string) {
	if c.leadsIn(term) {
		c.trans.terms.resigned.Store(term)
		n.log.Warn("resigning as the leader", "term", term, "reason", reason)
	}
}

// resignIfUnheard is called at each tick of a leader, and returns for how many ticks in a row no quorum has been heard. Raft is
// content with any response, however late, so it would keep a leader that can grant nothing.
func (n *Node) resignIfUnheard(c *consensus, ticks int) int {
	if c.heard.timely.Swap(false) || c.heard.alone() {
		return 0
	}
	if ticks+1 == unheardTicks {
		n.resign(c, c.raft.CurrentTerm(), "no quorum responds within "+n.cfg.LeaderLease.String()+": "+c.lastHeard(n.raftID()))
	}
	return ticks + 1
}

// termHasCommitted reports whether this node has seen a commit in the current term. Until then, the leader may be one that cannot grant.
func (c *consensus) termHasCommitted() bool { return c.raft.CommitIndex() > c.commitBeforeTerm.Load() }
