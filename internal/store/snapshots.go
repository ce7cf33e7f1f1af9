package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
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
		s.discardBegun(term, index)
		return nil, s.failed(err)
	}
	path := filepath.Join(s.dir, sink.ID()+unfinishedSuffix)
	paced := io.MultiWriter(sink, &diskpace.Writeback{Path: filepath.Join(path, snapshotStateName)})
	return watchedSink{sink, path, paced, sync.OnceValue(func() error { return s.finishOrDiscard(sink, path) }), s}, nil
}

// discardBegun removes what a failed Create has left, which hashicorp/raft names after the term and the index.
func (s *snapshotStore) discardBegun(term, index uint64) {
	for _, path := range withSuffix(s.dir, unfinishedSuffix) {
		if strings.HasPrefix(filepath.Base(path), fmt.Sprintf("%d-%d-", term, index)) {
			_ = os.RemoveAll(path) // it only wastes space
		}
	}
}

// finishOrDiscard is finish for the snapshot that is being written at path.
func (s *snapshotStore) finishOrDiscard(sink raft.SnapshotSink, path string) error {
	state := diskpace.Hold(filepath.Join(path, snapshotStateName))
	defer func() { _ = state.Close() }()
	err := s.finish(sink)
	if err == nil {
		return nil
	}
	if _, placed := os.Lstat(filepath.Join(s.dir, sink.ID())); errors.Is(placed, fs.ErrNotExist) {
		_ = state.Truncate(0) // hashicorp/raft may have deleted the file without closing it
		_ = os.RemoveAll(path)
	}
	return err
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
		// Raft's Cancel neither closes nor removes what it cannot flush, and others may need the space.
		_ = os.Truncate(filepath.Join(s.path, snapshotStateName), 0)
		_ = os.RemoveAll(s.path)
	}
	return n, s.store.failed(err)
}

// Close is part of raft.SnapshotSink: it returns when the snapshot is on disk. Raft may call it twice.
func (s watchedSink) Close() error { return s.store.failed(s.finish()) }
