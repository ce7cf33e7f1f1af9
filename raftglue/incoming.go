package raftglue

import (
	"errors"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// incomingSnapshots is a store that refuses a leader's snapshot of no more than this node has already. A leader that waits in
// vain for an answer sends its snapshot again, and the first may arrive after all, after entries that came later:
// hashicorp/raft would go back to its state and, on disk, throw away the entries that this node has acknowledged since.
//
// It also hangs up on a leader that stops in the middle of a snapshot. Raft's main loop reads the snapshot and votes for nobody
// meanwhile; if the leader's machine is gone, the connection alone would not tell for a long time.
type incomingSnapshots struct {
	raft.SnapshotStore
	covered  func(index, term uint64) bool
	patience time.Duration // how long the leader may send nothing
	hangUp   func()
}

// errLate crosses the network as text, which a leader of another release matches too. It may not change.
var errLate = errors.New("raftglue: the snapshot is already applied")

// isLate reports whether a follower has refused a snapshot because it does not need it.
func isLate(err error) bool {
	return err != nil && strings.Contains(err.Error(), errLate.Error())
}

// Create is part of raft.SnapshotStore.
func (s *incomingSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &incoming{sink, s.covered(index, term), s.patience, time.AfterFunc(s.patience, s.hangUp)}, nil
}

// incoming is a snapshot that is being written, by one goroutine.
type incoming struct {
	raft.SnapshotSink
	late     bool
	patience time.Duration // 0: it comes from here
	stalled  *time.Timer
}

// own says that the snapshot comes from this node itself.
func (i *incoming) own() {
	i.late, i.patience = false, 0
	i.stalled.Stop()
}

// Write is part of raft.SnapshotSink.
func (i *incoming) Write(p []byte) (int, error) {
	if i.patience > 0 {
		i.stalled.Stop() // the time that this node's disk takes does not count against the leader
		defer i.stalled.Reset(i.patience)
	}
	return i.SnapshotSink.Write(p)
}

// Cancel is part of raft.SnapshotSink.
func (i *incoming) Cancel() error {
	i.stalled.Stop()
	return i.SnapshotSink.Cancel()
}

// Close is part of raft.SnapshotSink.
func (i *incoming) Close() error {
	i.stalled.Stop()
	if i.late {
		return errors.Join(errLate, i.Cancel())
	}
	return i.SnapshotSink.Close()
}
