package store

import (
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// State is where the Raft of a member keeps its log, votes and snapshots.
type State struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Size      func() (entries, bytes int) // of the log since it was last compacted
	Close     func() error
}

// Memory is the state of a member without a data directory.
func Memory() *State {
	l := newMemLog()
	return &State{l, newMemStable(), &memSnapshots{}, l.size, func() error { return nil }}
}

// NewestSnapshot is the index of the newest snapshot kept, and when it was begun; 0: there is none.
func (s *State) NewestSnapshot() (index uint64, begun time.Time) {
	list, err := s.Snapshots.List()
	if err != nil || len(list) == 0 {
		return 0, time.Time{}
	}
	// Its id is term, index and milliseconds: so hashicorp/raft's store on disk names them, and memSnapshots alike.
	_, rest, _ := strings.Cut(list[0].ID, "-")
	_, last, _ := strings.Cut(rest, "-")
	ms, err := strconv.ParseInt(last, 10, 64)
	if err != nil {
		return 0, time.Time{}
	}
	return list[0].Index, time.UnixMilli(ms)
}

// Stalled reports whether a write lacks space, or has exceeded Options.Limit and is being waited for: it lacks a file
// descriptor, or Options.Slow is set.
func (s *State) Stalled() bool {
	watch, onDisk := s.Stable.(*diskWatch)
	return onDisk && (watch.stalled.Load() || s.Full())
}
