package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// spareBytes is the free space that a repair leaves for the node's other writes.
const spareBytes = 8 << 20

// quotaPause is the time between snapshots that run out of space although the file system reports
// enough. Each attempt fills the quota, which endangers the node's other writes.
const quotaPause = 30 * time.Second

// repairBudget decides whether the next step of a repair fits on the disk. A repair can wait, so it
// must not take the space of the writes that cannot. It is safe for concurrent use.
type repairBudget struct {
	space *space
	fail  func(error) // Options.Fail

	// hurried is set once the node is about to stop. Repairs then go ahead however little is free.
	hurried atomic.Bool
	// snapshotRoom is the bytes that trySnapshot has set aside while it runs, and otherwise 0.
	snapshotRoom atomic.Int64
	// ranOutOfSpace is when a write of trySnapshot last failed for lack of space, or nil.
	ranOutOfSpace atomic.Pointer[time.Time]
	// shortage is from the last other snapshot that has failed so, or nil.
	shortage atomic.Pointer[shortage]
}

// checkRoom returns an error that wraps syscall.ENOSPC if a repair must not write so much to dir.
func (b *repairBudget) checkRoom(dir string, bytes int64) error {
	free, inodes, err := b.space.free(dir)
	needed := bytes + spareBytes
	switch {
	case err != nil:
		return err
	case b.hurried.Load() && inodes > 0: // even a sparse segment needs an inode
		return nil
	case inodes < spareInodes:
		return fmt.Errorf("the repair needs %d inodes, and %d are free: %w", spareInodes, inodes, syscall.ENOSPC)
	case free < needed:
		return fmt.Errorf("the repair's next step needs %d MiB, and %d MiB are free: %w", needed>>20, free>>20, syscall.ENOSPC)
	}
	return nil
}

// checkSegmentRoom precedes each step that makes raft-wal allocate a segment. It does so before it
// deletes any, and cannot recover from a failure.
func (b *repairBudget) checkSegmentRoom() error {
	return b.checkRoom(filepath.Join(b.space.dir, walName), int64(wal.DefaultSegmentSize)+b.snapshotRoom.Load())
}

// trySnapshot implements Integrity.TrySnapshot.
func (b *repairBudget) trySnapshot(write func() error) error {
	if at := b.ranOutOfSpace.Load(); at != nil && time.Since(*at) < quotaPause && !b.hurried.Load() {
		return fmt.Errorf("the last snapshot has failed: %w", syscall.ENOSPC)
	}
	estimate := b.space.snapshotBytes()
	if err := b.checkRoom(b.space.dir, estimate); err != nil {
		return err
	}
	b.snapshotRoom.Store(estimate)
	defer b.snapshotRoom.Store(0)
	return write()
}

// failSnapshot returns err. Unless a shortage is the cause, a snapshot that cannot be written fails the node, whose log would grow
// without end or never catch up.
func (b *repairBudget) failSnapshot(err error) error {
	optional := b.snapshotRoom.Load() != 0
	switch {
	case err == nil, outOfDescriptors(err): // a shortage only fails the attempt
	case optional && outOfSpace(err):
		b.ranOutOfSpace.Store(new(time.Now()))
	case outOfSpace(err) && b.space.full.enabled.Load():
		bytes, inodes, _ := b.space.free(b.space.dir) // a failure counts as no room
		b.shortage.Store(&shortage{time.Now(), bytes, inodes})
	case optional && errors.Is(err, os.ErrPermission): // the files that are open still work
	default:
		b.fail(err)
	}
	return err
}

// sparseFallback gives a condemned log a sparse segment if there is no space for a whole one. That
// can happen after Integrity.Hurry, or under a quota.
type sparseFallback struct {
	types.VFS
	space     *space
	condemned func() bool
}

// Create implements types.VFS.
func (f sparseFallback) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.space.allocate(dir, name, size)
	if !outOfSpace(err) {
		return file, err
	}
	if !f.condemned() {
		return f.space.awaitSegment(dir, name, size, err)
	}
	_ = f.Delete(dir, name) // the failure may have left no file
	file, err = f.VFS.Create(dir, name, 0)
	if err != nil {
		return nil, err
	}
	if err := os.Truncate(filepath.Join(dir, name), int64(size)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
