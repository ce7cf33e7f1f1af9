package store

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"syscall"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/fsblock"
)

// headroomSegments must fit beside pending deletions: a new one, and those that may fill during the next snapshot.
const headroomSegments = 3

// spareInodes is how many free inodes count as enough: three for a snapshot, one for a segment, and
// the rest for the node's other writes.
const spareInodes = 16

// space measures the free space of a data directory, allocates the log's segments, and deletes old
// files in the background. "Who waits for a deletion" in DESIGN.md explains every call of
// deletions.wait. It is safe for concurrent use once the log is open.
type space struct {
	dir       string
	files     types.VFS
	deletions deletions
	full      spaceWait

	// snapshotBytes returns the most that the next snapshot should take. It is nil until the start
	// has opened the snapshots.
	snapshotBytes func() int64
}

// limitedFiles is an Options.Files that simulates its own free space.
type limitedFiles interface {
	FreeBytes() int64
	FreeInodes() int64
}

// IsFull reports whether err is a lack of blocks or inodes. A write of a TokenFile that fails so may be repeated.
func IsFull(err error) bool { return outOfSpace(err) }

func outOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// free returns what is left for dir. A figure is unlimited if the file system reports no total.
func (s *space) free(dir string) (bytes, inodes int64, err error) {
	if files, ok := s.files.(limitedFiles); ok {
		return files.FreeBytes(), files.FreeInodes(), nil
	}
	var system syscall.Statfs_t
	if err := syscall.Statfs(dir, &system); err != nil {
		return 0, 0, fmt.Errorf("%s: %w", dir, err)
	}
	bytes = freeOrUnlimited(float64(system.Bavail)*float64(fsblock.Bytes(&system)), system.Blocks != 0)
	inodes = freeOrUnlimited(float64(system.Ffree), system.Files != 0)
	return bytes, inodes, nil
}

func freeOrUnlimited(free float64, hasTotal bool) int64 {
	if !hasTotal || free >= math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(free)
}

// deleteLater queues a deletion, and waits for it only if space is short.
func (s *space) deleteLater(deletion func()) {
	s.deletions.add(deletion)
	s.awaitRoom()
}

// awaitRoom waits for the deletions unless there is room to spare.
func (s *space) awaitRoom() {
	free, inodes, _ := s.free(s.dir) // a failure counts as no room
	opening := s.snapshotBytes == nil
	if opening || inodes < spareInodes || free < headroomSegments*int64(wal.DefaultSegmentSize)+s.snapshotBytes() {
		s.deletions.wait()
	}
}

// allocate creates a segment. If there is no space for it, as under a quota or when another process
// has just taken it, allocate tries once more after the pending deletions.
func (s *space) allocate(dir, name string, size uint64) (types.WritableFile, error) {
	s.awaitRoom()
	file, err := s.files.Create(dir, name, size)
	if outOfSpace(err) {
		s.deletions.wait()
		_ = os.Remove(filepath.Join(dir, name)) // the failure may have left no file
		file, err = s.files.Create(dir, name, size)
	}
	if outOfSpace(err) {
		// ext4 keeps a partial allocation, which is all that was free. The next start needs some
		// of that before it can delete old segments.
		_ = os.Truncate(filepath.Join(dir, name), 0)
	}
	return file, err
}
