package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// markedLog is a log in a directory with its mark, opened as a node does.
func markedLog(dir string, fail func(error)) (*diskWatch, error) {
	if !exists(dir, walMetaName) {
		if err := makeAckedMark(dir); err != nil {
			return nil, err
		}
	}
	w, err := wal.Open(dir)
	if err != nil {
		return nil, err
	}
	acked, err := openAckedMark(dir)
	if err != nil {
		w.Close()
		return nil, err
	}
	d := newDiskWatch(w, acked, &logFiles{deletions: &deletions{}}, Options{Limit: time.Minute, Fail: fail})
	if err := d.check(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// TestTheMarkOfALog: the log is refused when it ends before what was acknowledged, and only then.
func TestTheMarkOfALog(t *testing.T) {
	entries := func(from, to uint64) (ls []*raft.Log) {
		for i := from; i <= to; i++ {
			ls = append(ls, &raft.Log{Index: i, Term: 1, Data: fmt.Appendf(nil, "entry %d", i)})
		}
		return ls
	}
	store := func(from, to uint64) func(*diskWatch, string) error {
		return func(d *diskWatch, _ string) error { return d.StoreLogs(entries(from, to)) }
	}
	drop := func(from, to uint64) func(*diskWatch, string) error {
		return func(d *diskWatch, _ string) error { return d.DeleteRange(from, to) }
	}
	overwritten := func(what string) func(*diskWatch, string) error {
		return func(_ *diskWatch, dir string) error { return spoil(filepath.Dir(dir), what, 0) }
	}
	never := func(err error) { t.Errorf("the disk has failed: %v", err) }
	unacknowledged := func(d *diskWatch, _ string) error { // what a crash leaves between the log's fsync and the answer
		last, _ := d.wal.LastIndex()
		return d.wal.StoreLogs(entries(last+1, last+1))
	}
	for _, c := range []struct {
		name  string
		steps []func(*diskWatch, string) error
		acked uint64
		want  error
	}{
		{"nothing written", nil, 0, nil},
		{"written", []func(*diskWatch, string) error{store(1, 10)}, 10, nil},
		{"written, and the last spoilt", []func(*diskWatch, string) error{store(1, 9), store(10, 10), overwritten("entry 10")}, 0, errLogCut},
		{"the last spoilt, unacknowledged", []func(*diskWatch, string) error{store(1, 9), unacknowledged, overwritten("entry 10")}, 9, nil},
		{"cut by a new leader", []func(*diskWatch, string) error{store(1, 10), drop(8, 10)}, 7, nil},
		{"cut and written", []func(*diskWatch, string) error{store(1, 10), drop(8, 10), store(8, 9)}, 9, nil},
		{"compacted", []func(*diskWatch, string) error{store(1, 10), drop(1, 5)}, 10, nil},
		{"cut to where it was compacted", []func(*diskWatch, string) error{store(1, 10), drop(1, 5), drop(6, 10)}, 0, nil},
		{"emptied for a snapshot", []func(*diskWatch, string) error{store(1, 10), drop(1, 10), store(100, 101)}, 101, nil},
	} {
		dir := filepath.Join(t.TempDir(), walName)
		if err := makeDir(dir); err != nil {
			t.Fatal(err)
		}
		d, err := markedLog(dir, never)
		if err != nil {
			t.Fatal(err)
		}
		for i, step := range c.steps {
			if err := step(d, dir); err != nil {
				t.Errorf("%s: step %d: %v", c.name, i, err)
			}
		}
		d.close()
		d, err = markedLog(dir, never)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
		if err != nil {
			continue
		}
		if d.acked.index != c.acked {
			t.Errorf("%s: marked up to %d, want %d", c.name, d.acked.index, c.acked)
		}
		d.close()
	}
}

// TestASpoiltEntryIsAFailure: Raft is given neither an entry with another content than was written nor an error for it.
func TestASpoiltEntryIsAFailure(t *testing.T) {
	dir := filepath.Join(t.TempDir(), walName)
	if err := makeDir(dir); err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	d, err := markedLog(dir, func(err error) { failed <- err })
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	for i := range uint64(3) {
		if err := d.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: fmt.Appendf(nil, "entry %d", i+1)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := spoil(filepath.Dir(dir), "entry 2", 0); err != nil {
		t.Fatal(err)
	}
	returned := make(chan error, 1)
	go func() { // ends with the process
		var l raft.Log
		returned <- d.GetLog(2, &l)
	}()
	select {
	case err := <-failed:
		if !errors.Is(err, errSpoilt) {
			t.Errorf("failed with %v, want %v", err, errSpoilt)
		}
	case err := <-returned:
		t.Errorf("a spoilt entry was returned: %v", err)
	case <-time.After(realtime.Hang):
		t.Error("no failure was told, and nothing was returned")
	}
	var l raft.Log
	if err := d.GetLog(3, &l); err != nil || string(l.Data) != "entry 3" || len(l.Extensions) != 0 {
		t.Errorf("a good entry: %q, %v", l.Data, err)
	}
}

// A process that has stood still blames no disk: an operation has failed when it was under way at many looks, not after a time.
func TestAPauseIsNoDiskError(t *testing.T) {
	d := &diskWatch{under: map[uint64]int{}}
	err := d.run(func() error {
		for look := 1; look <= looks; look++ {
			if d.hangs() {
				t.Errorf("given up at look %d", look)
			}
		}
		if !d.hangs() {
			t.Error("a disk that never answers is waited for")
		}
		return nil
	})
	if err != nil || d.hangs() {
		t.Errorf("%v; what is done counts no more", err)
	}
}
