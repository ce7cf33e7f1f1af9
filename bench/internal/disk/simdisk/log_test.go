//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/internal/store"
)

// commits of 2,000 bytes outlast the first zeros ahead of the log.
const commits = 200

// newLog returns a function that appends an entry to a new log, which has one already.
func newLog(t *testing.T, path string) (commit func()) {
	dir, err := store.Open(path, "127.0.0.1:5225", 0)
	must(t, err)
	state, err := dir.Create(store.Options{Limit: time.Minute, Fail: func(err error) { t.Error(err) }, Log: hclog.NewNullLogger()})
	must(t, err)
	t.Cleanup(func() { must(t, state.Close(), dir.Close()) })
	var index uint64
	commit = func() {
		index++
		must(t, state.Log.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, 2000)}))
	}
	commit()
	return commit
}

// With fsync, or without zeros ahead of the log, the journal would add two writes to most of these commits.
func TestACommitCostsOneDiskWrite(t *testing.T) {
	d, path := newDisk(t)
	commit := newLog(t, path)
	before, err := d.Counts()
	must(t, err)
	for range commits {
		commit()
	}
	after, err := d.Counts()
	must(t, err)
	writes := after.Writes - before.Writes
	flushes := after.Flushes - before.Flushes
	if writes > commits*5/4 || flushes < commits {
		t.Errorf("%d commits took %d writes and %d flushes", commits, writes, flushes)
	}
}

func TestAFullDiskLetsTheLogFillItsSegment(t *testing.T) {
	_, path := newDisk(t)
	commit := newLog(t, path)
	ballast, err := os.Create(filepath.Join(path, "ballast"))
	must(t, err)
	err = unix.Fallocate(int(ballast.Fd()), 0, 0, disk.SizeBytes)
	must(t, ballast.Close())
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	for range commits {
		commit()
	}
}
