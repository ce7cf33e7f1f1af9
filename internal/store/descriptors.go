package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

// descriptorRetry is the pause between attempts while no file descriptor is available.
const descriptorRetry = 20 * time.Millisecond

// outOfDescriptors reports whether err is a shortage of file descriptors, which is temporary and says nothing about the disk.
func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// withDescriptors runs op, which must be safe to repeat, until it no longer fails for lack of a file descriptor.
func withDescriptors(op func() error) error {
	for {
		if err := op(); !outOfDescriptors(err) {
			return err
		}
		time.Sleep(descriptorRetry)
	}
}

// logFiles is the log's file system. It waits out a shortage of descriptors, because raft-wal cannot recover from a failed
// segment rotation.
type logFiles struct {
	types.VFS
	waiting   atomic.Int32 // operations that are waiting for a descriptor
	deletions *deletions
	full      *spaceWait

	// failure is why the log could not change its segments. raft-wal starts the next segment in the background, where it only
	// logs an error, and then fails each write with "segment is sealed".
	failure atomic.Pointer[error]
}

// fail records the first failure to change the segments, and returns err.
func (f *logFiles) fail(err error) error {
	f.failure.CompareAndSwap(nil, &err)
	return err
}

// explain returns the recorded failure, if there is one, in place of an error that it has caused.
func (f *logFiles) explain(err error) error {
	if cause := f.failure.Load(); cause != nil {
		return *cause
	}
	return err
}

// retry returns err, unless it is a shortage of descriptors: then it returns the eventual result of op.
func (f *logFiles) retry(err error, op func() error) error {
	if !outOfDescriptors(err) {
		return err
	}
	f.waiting.Add(1)
	defer f.waiting.Add(-1)
	return withDescriptors(op)
}

// Create implements types.VFS.
func (f *logFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	var file types.WritableFile
	create := func() (err error) {
		file, err = f.VFS.Create(dir, name, size)
		return err
	}
	if err := f.retry(create(), create); err != nil {
		return nil, f.fail(fmt.Errorf("creating a log segment in %s: %w", dir, err))
	}
	return newSegment{&tailFile{WritableFile: file, size: int64(size), full: f.full}, f, dir}, nil
}

// Delete implements types.VFS. Only its last step, the directory sync, needs a descriptor.
func (f *logFiles) Delete(dir, name string) error {
	file := diskpace.Hold(filepath.Join(dir, name))
	err := f.VFS.Delete(dir, name)
	diskpace.Free(file, f.deletions.hurried) // first, because the retry may need its descriptor
	return f.retry(err, func() error { return syncDir(dir) })
}

// newSegment is a log file whose directory entry may not be durable yet.
type newSegment struct {
	types.WritableFile
	files *logFiles
	dir   string
}

// Sync implements types.WritableFile. raft-wal syncs the directory on the first call only, even if that fails.
func (s newSegment) Sync() error {
	return s.files.retry(s.WritableFile.Sync(), func() error { return syncDir(s.dir) })
}
