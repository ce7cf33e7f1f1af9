package store

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// scarceFiles creates segments without preallocating them, unless beforeCreate fails.
type scarceFiles struct {
	diskfiles.FS
	beforeCreate func() error
}

func (f *scarceFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	if f.beforeCreate != nil {
		if err := f.beforeCreate(); err != nil {
			return nil, err
		}
	}
	return f.FS.Create(dir, name, 0)
}

// withoutDescriptors runs op while the process can open no file for 5 s of virtual time, and calls meanwhile at its end.
func withoutDescriptors(t *testing.T, op func() error, meanwhile func()) error {
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	result := make(chan error)
	go func() { result <- op() }() // ends once descriptors are back
	<-time.After(5 * time.Second)
	meanwhile()
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	return <-result
}

func TestTokenFileWaitsForADescriptor(t *testing.T) {
	f, err := OpenTokenFile(t.TempDir(), 1)
	must(t, err)
	defer f.Close()
	synctest.Test(t, func(t *testing.T) {
		must(t, withoutDescriptors(t, func() error { return f.Longest(time.Minute) }, func() {}))
	})
}

func TestLogWaitsForADescriptor(t *testing.T) {
	d, err := Open(t.TempDir(), self, 1)
	must(t, err)
	defer d.Close()
	synctest.Test(t, func(t *testing.T) {
		o := smallDisk(t)
		o.Limit = time.Second
		st, err := d.Create(o)
		must(t, err)
		defer st.Close()
		stalled := func() {
			if !st.Stalled() {
				t.Error("the log does not report that it is waiting")
			}
			if _, err := st.Snapshots.Create(1, 1, 1, raft.Configuration{}, 1, nil); !outOfDescriptors(err) {
				t.Errorf("creating a snapshot: %v", err)
			}
		}
		// The first write to a segment syncs the directory, and a truncation creates a segment.
		must(t, withoutDescriptors(t, func() error { return firstEntry(nil, st) }, stalled))
		must(t, withoutDescriptors(t, func() error { return st.Log.DeleteRange(1, 1) }, stalled))
		must(t, st.Log.StoreLog(&raft.Log{Index: 2, Term: 1}))
		<-time.After(o.Limit)
		if st.Stalled() {
			t.Error("the log still reports that it is waiting")
		}
	})
}
