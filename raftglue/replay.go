package raftglue

import "github.com/hashicorp/raft"

// beginReplay notes that the Machine's state is outdated until it has applied the log as it is now. That holds after a start,
// and after winning an election.
func (c *consensus) beginReplay() { c.replayEnd.Store(c.raft.LastIndex()) }

// replaying reports whether the Machine has yet to apply the entries that beginReplay found. Raft's applied index cannot tell,
// because it also counts the entries that are queued for the Machine.
func (c *consensus) replaying() bool {
	end := c.replayEnd.Load()
	if end == 0 {
		return false
	}
	last := min(end, c.raft.LastIndex()) // a leader may have truncated the log
	for index := c.machineIndex() + 1; index <= last; index++ {
		if !c.bypassesMachine(index) {
			return true
		}
	}
	c.replayEnd.CompareAndSwap(end, 0)
	return false
}

// machineIndex is the index of the last entry or snapshot that the Machine has applied.
func (c *consensus) machineIndex() uint64 {
	snapshot, _ := c.stores.NewestSnapshot()
	restored := min(snapshot, c.raft.AppliedIndex()) // a snapshot is stored before it is restored
	return max(c.fsm.applied.Load(), restored)
}

// bypassesMachine reports whether an entry is known to be one that only Raft sees. That includes the entries of a discarded
// log, whose end Raft remembers; see followerLog.GetLog. It does not read from a stalled disk.
func (c *consensus) bypassesMachine(index uint64) bool {
	var entry raft.Log
	if c.stores.Stalled() || c.log.GetLog(index, &entry) != nil {
		return false
	}
	return entry.Type == raft.LogNoop || entry.Type == raft.LogBarrier
}
