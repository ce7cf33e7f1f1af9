package store

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// noops keeps the empty entries that begin the log's terms. Raft ends no snapshot with one, so
// nothing else could replace it while it is the last applied entry.
type noops struct {
	mu      sync.Mutex
	entries map[uint64]raft.Log
}

// note is told of each stored entry.
func (n *noops) note(entry *raft.Log) {
	if entry.Type != raft.LogNoop {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.entries == nil {
		n.entries = map[uint64]raft.Log{}
	}
	n.entries[entry.Index] = *entry
}

// forget is told of each deleted range.
func (n *noops) forget(lo, hi uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.entries, func(index uint64, _ raft.Log) bool { return lo <= index && index <= hi })
}

func (n *noops) get(index uint64) (raft.Log, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	entry, found := n.entries[index]
	return entry, found
}
