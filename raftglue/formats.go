package raftglue

import "cmp"

// keyMembersRead is where the stable store keeps the newest format that all members read. Releases that predate the key ignore it.
const keyMembersRead = "ticketing members read"

// eagerFormat is the newest record format that a joining node must read as soon as every member does. It must read a later one
// only once that is in the log.
const eagerFormat = 2

// membersRead is the newest record format that all members read, as far as this node knows. A format that is already in the
// log counts: a member that cannot read it has stopped.
func (n *Node) membersRead(c *consensus) uint8 {
	return uint8(max(c.fsm.version.Load(), n.membership.reads.Load(), 1))
}

// presumedReads is the newest record format that a member is assumed to read until it responds. Unlike membersRead, it survives
// a restart. A leader acts on it only after it has asked, since a member may have been rolled back in the meantime.
func (n *Node) presumedReads(c *consensus) uint8 {
	known := cmp.Or(n.membership.reads.Load(), c.storedReads.Load())
	return max(uint8(known), n.membersRead(c))
}

// formatInUse is the record format that a node must read to join.
func (n *Node) formatInUse(c *consensus) uint8 {
	return max(uint8(c.fsm.version.Load()), min(n.membersRead(c), eagerFormat))
}

// setReads records the newest format that all members read, and reports whether that is a change.
func (n *Node) setReads(c *consensus, format uint8) bool {
	reads := uint32(min(max(format, 1), n.cfg.Reads))
	changed := n.membership.reads.Swap(reads) != reads
	if changed {
		c.wake()
		n.wakeMembership()
	}
	return changed
}

// loadReads recalls what storeReads wrote before the last restart.
func (n *Node) loadReads(c *consensus) error {
	stored, err := c.stores.Stable.GetUint64([]byte(keyMembersRead))
	c.storedReads.Store(uint32(min(stored, uint64(n.cfg.Reads))))
	return err
}

// storeReads makes the last change by setReads durable. Only runMembership calls it, so that no ping waits for the disk.
func (n *Node) storeReads(c *consensus) {
	reads := n.membership.reads.Load()
	if reads == 0 || reads == c.storedReads.Load() {
		return
	}
	if err := c.stores.Stable.SetUint64([]byte(keyMembersRead), uint64(reads)); err != nil {
		n.fail(err)
		return
	}
	c.storedReads.Store(reads)
}
