package store

import (
	"os"

	"github.com/hashicorp/raft"
)

// watchedSnapshots are the snapshots on disk. One that cannot be written ends this node's part in the cluster, as an error of the log
// does: its log would grow without end, or it would never catch up. A shortage of descriptors only fails the attempt.
type watchedSnapshots struct {
	raft.SnapshotStore
	fail func(error)
}

// Create is part of raft.SnapshotStore.
func (s watchedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	// Each failed Create leaves a directory behind, so check for a free descriptor first.
	if probe, err := os.Open(os.DevNull); err == nil {
		probe.Close()
	} else if outOfDescriptors(err) {
		return nil, err
	}
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		if !outOfDescriptors(err) {
			s.fail(err)
		}
		return nil, err
	}
	return watchedSink{sink, s.fail}, nil
}

// watchedSink is a snapshot that is being written.
type watchedSink struct {
	raft.SnapshotSink
	fail func(error)
}

// Write is part of io.Writer.
func (s watchedSink) Write(b []byte) (n int, err error) {
	if n, err = s.SnapshotSink.Write(b); err != nil {
		s.fail(err)
	}
	return n, err
}

// Close is part of raft.SnapshotSink: it returns when the snapshot is on disk.
func (s watchedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err != nil && !outOfDescriptors(err) {
		s.fail(err)
	}
	return err
}
