package store

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// watchedSnapshots are the snapshots on disk. One that cannot be written ends this node's part in the cluster, as an error of the log
// does: its log would grow without end, or it would never catch up. A shortage of descriptors only fails the attempt.
type watchedSnapshots struct {
	raft.SnapshotStore
	dir  string // the data directory
	fail func(error)
}

// unfinishedSuffix ends the name of a snapshot's directory until hashicorp/raft has written all of it.
const unfinishedSuffix = ".tmp"

// removeUnfinishedSnapshots must precede the first write to a locked data directory, because such a snapshot may have filled the disk.
func removeUnfinishedSnapshots(dir string) {
	for _, unfinished := range withSuffix(filepath.Join(dir, snapshotsName), unfinishedSuffix) {
		_ = os.RemoveAll(unfinished) // it only wastes space
	}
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
	return watchedSink{sink, filepath.Join(s.dir, snapshotsName, sink.ID()+unfinishedSuffix), s.fail}, nil
}

// watchedSink is a snapshot that is being written.
type watchedSink struct {
	raft.SnapshotSink
	path string
	fail func(error)
}

// Write is part of io.Writer.
func (s watchedSink) Write(b []byte) (n int, err error) {
	if n, err = s.SnapshotSink.Write(b); err != nil {
		_ = os.RemoveAll(s.path) // Raft's Cancel keeps what it cannot flush, and others may need the space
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
