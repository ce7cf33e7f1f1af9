package raftglue

// eagerFormat is the newest record format that a leader writes as soon as every member reads it. Later formats are written
// only once a feature needs them, so a cluster that uses no such feature can still roll back.
const eagerFormat = 2

// membersRead is the newest record format that all members read, as far as this node knows. A format that is already in the
// log counts: a member that cannot read it has stopped.
func (n *Node) membersRead(c *consensus) uint8 {
	return uint8(max(c.fsm.version.Load(), n.membership.reads.Load(), 1))
}

// formatInUse is the record format that a node must read to join.
func (n *Node) formatInUse(c *consensus) uint8 {
	return max(uint8(c.fsm.version.Load()), min(n.membersRead(c), eagerFormat))
}

// setReads records the newest format that all members read, and reports whether that is a change.
func (n *Node) setReads(c *consensus, format uint8) bool {
	reads := uint32(min(format, n.cfg.Reads))
	changed := n.membership.reads.Swap(reads) != reads
	if changed {
		c.wake()
	}
	return changed
}
