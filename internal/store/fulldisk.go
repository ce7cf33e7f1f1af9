package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-wal/types"
)

// SpaceRetry is the pause between two attempts of a write that has found the disk full.
const SpaceRetry = 250 * time.Millisecond

// spaceWait holds up the log's writes while the disk is full. Until it is enabled, they fail, so that
// a start ends with its remedy. It is safe for concurrent use.
type spaceWait struct {
	tell    func(cause error) // Options.Full
	enabled atomic.Bool
	waiting atomic.Int32 // operations
}

// retry returns err, unless repeatable accepts it: then it returns the eventual result of op. A failed
// sync must not be repeatable, because the kernel may have dropped the data.
func (w *spaceWait) retry(err error, repeatable func(error) bool, op func() error) error {
	if err == nil || w == nil || !w.enabled.Load() || !repeatable(err) {
		return err
	}
	if w.waiting.Add(1) == 1 && w.tell != nil {
		w.tell(err)
	}
	for repeatable(err) {
		time.Sleep(SpaceRetry)
		err = op()
	}
	if w.waiting.Add(-1) == 0 && w.tell != nil && err == nil {
		w.tell(nil)
	}
	return err
}

// write runs op, which must be safe to repeat, until none of its writes lacks space.
func (w *spaceWait) write(op func() error) error { return w.retry(op(), writeLacksSpace, op) }

func writeLacksSpace(err error) bool {
	failure, ok := errors.AsType[*fs.PathError](err)
	return ok && failure.Op == "write" && outOfSpace(failure)
}

// awaitSegment repeats an allocation that has failed with cause. It first looks at the free space,
// because a failing attempt takes all of it for a moment.
func (s *space) awaitSegment(dir, name string, size uint64, cause error) (file types.WritableFile, err error) {
	cause = fmt.Errorf("a segment needs %d MiB: %w", size>>20, cause)
	err = s.full.retry(cause, outOfSpace, func() error {
		free, _, err := s.free(dir)
		if err == nil && uint64(free) < size {
			return cause
		}
		_ = os.Remove(filepath.Join(dir, name)) // the failure may have left no file
		file, err = s.allocate(dir, name, size)
		return err
	})
	return file, err
}

// shortage is what was free when a snapshot did not fit.
type shortage struct {
	at            time.Time
	bytes, inodes int64
}

// WaitForSpace makes a full disk no failure from now on. Writes to the log wait as for a stalled disk,
// and a snapshot that does not fit only fails its attempt.
func (s *State) WaitForSpace() {
	if files := s.Integrity(); files != nil {
		files.space.full.enabled.Store(true)
	}
}

// Full reports whether a write is waiting for space.
func (s *State) Full() bool {
	files := s.Integrity()
	return files != nil && files.space.full.waiting.Load() > 0
}

// SnapshotMayFit is false for a while after a snapshot has run out of space, unless some has been freed.
// Each failing attempt fills the disk.
func (g *Integrity) SnapshotMayFit() bool {
	last := g.budget.shortage.Load()
	if last == nil || time.Since(last.at) >= quotaPause {
		return true
	}
	bytes, inodes, _ := g.space.free(g.space.dir) // a failure counts as no room
	return bytes > last.bytes || inodes > last.inodes
}
