package raftglue

import (
	"sync"

	"github.com/hashicorp/raft"
)

// TokenBounder is an optional interface of a Machine. It lets a node that replays its log, or has no leader, report a highest token
// that covers the entries that it has stored but not applied.
type TokenBounder interface {
	// BoundToken returns an upper bound of the highest token after record, if it was at most highest before. It changes no state,
	// and may run concurrently with any other method.
	BoundToken(highest uint64, record []byte) uint64
}

// tokenBound caches the last scan of the log, which reads from the disk.
type tokenBound struct {
	mu      sync.Mutex
	scanned logRange
	highest uint64
}

// logRange is the entries after applied, up to last. They can be replaced only in another term.
type logRange struct{ applied, last, term uint64 }

// highestToken is the highest token that this node has applied. Without a leader it also covers the rest of the log, since those
// entries may be committed: after a restart, that is every entry since the snapshot.
func (n *Node) highestToken(c *consensus) uint64 {
	if c == nil || (n.leaderPeer() != "" && !c.removed.Load()) {
		return n.cfg.Machine.HighestToken()
	}
	return n.boundToken(c)
}

// boundToken returns an upper bound of the highest token in this node's log.
func (n *Node) boundToken(c *consensus) uint64 {
	bounder, canBound := n.cfg.Machine.(TokenBounder)
	if !canBound {
		return n.cfg.Machine.HighestToken()
	}
	c.bound.mu.Lock()
	defer c.bound.mu.Unlock()
	rest := logRange{applied: c.machineIndex(), last: c.raft.LastIndex(), term: c.raft.CurrentTerm()}
	if rest == c.bound.scanned {
		return c.bound.highest
	}
	// The token is read after the index, so an entry that is applied in between counts twice, and none is missed.
	highest := n.cfg.Machine.HighestToken()
	var entry raft.Log
	for index := rest.applied + 1; index <= rest.last; index++ {
		if c.own.GetLog(index, &entry) == nil && entry.Type == raft.LogCommand {
			highest = bounder.BoundToken(highest, entry.Data)
		}
	}
	c.bound.scanned, c.bound.highest = rest, highest
	return highest
}
