package store

import (
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

// unfinishedSuffix ends the name of a snapshot's directory until hashicorp/raft has written all of it.
const unfinishedSuffix = ".tmp"

// removeUnfinishedSnapshots must precede the first write to a locked data directory, because such a snapshot may have filled the disk.
func removeUnfinishedSnapshots(dir string) {
	for _, unfinished := range withSuffix(filepath.Join(dir, snapshotsName), unfinishedSuffix) {
		_ = os.RemoveAll(unfinished) // it only wastes space
	}
}

// Create is part of raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	s.space.deletions.wait()
	// Each failed Create leaves a directory behind, so check for a free descriptor first.
	if probe, err := os.Open(os.DevNull); err == nil {
		probe.Close()
	} else if outOfDescriptors(err) {
		return nil, err
	}
	sink, err := s.writer.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, s.failed(err)
	}
	path := filepath.Join(s.dir, sink.ID()+unfinishedSuffix)
	paced := io.MultiWriter(sink, &diskpace.Writeback{Path: filepath.Join(path, snapshotStateName)})
	return watchedSink{sink, path, paced, sync.OnceValue(func() error { return s.finish(sink) }), s}, nil
}

// watchedSink is a snapshot that is being written.
type watchedSink struct {
	raft.SnapshotSink
	path   string
	paced  io.Writer
	finish func() error
	store  *snapshotStore
}

// Write is part of io.Writer.
func (s watchedSink) Write(b []byte) (n int, err error) {
	s.store.space.deletions.wait()
	if n, err = s.paced.Write(b); err != nil {
		_ = os.RemoveAll(s.path) // Raft's Cancel keeps what it cannot flush, and others may need the space
	}
	return n, s.store.failed(err)
}

// Close is part of raft.SnapshotSink: it returns when the snapshot is on disk. Raft may call it twice.
func (s watchedSink) Close() error { return s.store.failed(s.finish()) }
