package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

const self = "10.0.0.1:5225"

func quietDisk(t *testing.T) Options {
	return Options{Limit: time.Minute, Fail: func(err error) { t.Error(err) }, Log: hclog.NewNullLogger()}
}

// start opens a directory as a member does that starts from it.
func startFrom(path string, o Options) (*Dir, *State, error) {
	d, err := Open(path, self, 1)
	if err != nil {
		return nil, nil, err
	}
	_, err = d.Peers()
	var st *State
	if err == nil {
		st, err = d.Recover(o)
	}
	if err != nil {
		d.Close()
		return nil, nil, err
	}
	return d, st, nil
}

// member makes the directory of a member of a cluster, with entries in its log.
func memberDir(t *testing.T, path string, entries int) {
	t.Helper()
	d, err := Open(path, self, 1)
	if err != nil {
		t.Fatal(err)
	}
	st, err := d.Create(quietDisk(t))
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(entries) {
		if err := st.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: fmt.Appendf(nil, "entry %d", i+1)}); err != nil {
			t.Fatal(err)
		}
	}
	d.ID.Formed = true
	if err := errors.Join(d.Save(), st.Close(), d.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestDirectoriesThatMustNotBeUsed(t *testing.T) {
	setSegmentSize(t, 1<<20) // each case copies and searches the log
	root := t.TempDir()
	own, keep, other := filepath.Join(root, "own"), filepath.Join(root, "keep"), filepath.Join(root, "other")
	memberDir(t, own, 5)
	memberDir(t, other, 5)
	d, st, err := startFrom(own, quietDisk(t))
	if err != nil || d.ID.Starts != 2 {
		t.Fatalf("a member's own directory: %v, start %d", err, d.ID.Starts)
	}
	if _, err := Open(own, self, 1); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second process in the directory: %v", err)
	}
	if err := errors.Join(st.Close(), d.Close()); err != nil {
		t.Fatal(err)
	}
	backup(t, own, keep)
	segments := filepath.Join(own, walName, "*.wal")
	for _, c := range []struct {
		name string
		harm func() error
	}{
		{"log missing", func() error { return os.RemoveAll(filepath.Join(own, walName)) }},
		{"log's head missing", func() error { return os.Remove(filepath.Join(own, walName, walMetaName)) }},
		{"log's head empty", func() error { return os.Truncate(filepath.Join(own, walName, walMetaName), 0) }},
		{"log's segments missing", func() error { return each(segments, os.Remove) }},
		{"segment's head overwritten", func() error { return each(segments, func(f string) error { return overwrite(f, 0) }) }},
		{"a byte of an entry", func() error { return spoil(own, "entry 1", 0) }},
		{"what stands before an entry's data", func() error { return spoil(own, "entry 1", 4) }},
		{"the head of an entry's frame", func() error { return spoil(own, "entry 1", 40) }},
		{"the head of the last entry's frame", func() error { return spoil(own, "entry 5", 40) }},
		{"the last entry", func() error { return spoil(own, "entry 5", 0) }},
		{"mark missing", func() error { return os.Remove(filepath.Join(own, ackedName)) }},
		{"mark overwritten", func() error { return overwrite(filepath.Join(own, ackedName), 0) }},
		{"mark cut off", func() error { return os.Truncate(filepath.Join(own, ackedName), 8) }},
		{"peers missing", func() error { return os.Remove(filepath.Join(own, peersName)) }},
		{"peers cut off", func() error { return os.WriteFile(filepath.Join(own, peersName), []byte("{"), 0o600) }},
		{"identity missing", func() error { return os.Remove(filepath.Join(own, identityName)) }},
		{"identity cut off", func() error { return os.Truncate(filepath.Join(own, identityName), 20) }},
		{"identity without a version", func() error { return os.WriteFile(filepath.Join(own, identityName), []byte("{}"), 0o600) }},
		{"another's address", func() error { return edit(filepath.Join(own, identityName), self, "10.9.9.9:1") }},
		{"another's log", func() error {
			os.RemoveAll(filepath.Join(own, walName))
			return os.CopyFS(filepath.Join(own, walName), os.DirFS(filepath.Join(other, walName)))
		}},
		{"a single node's", func() error { return os.WriteFile(filepath.Join(own, singleName), []byte("{}"), 0o600) }},
	} {
		if err := c.harm(); err != nil {
			t.Fatal(err)
		}
		var bad *DirError
		if _, _, err := startFrom(own, quietDisk(t)); !errors.As(err, &bad) || !strings.Contains(err.Error(), "new member") {
			t.Errorf("%s: %v; want a refusal that says how to come back", c.name, err)
		}
		os.RemoveAll(own)
		backup(t, keep, own)
	}
}

// What a newer version has written is whole: who goes back by mistake is not told to move it away.
func TestDirectoriesOfANewerVersion(t *testing.T) {
	for _, text := range []string{`{"version":3,"starts":1}`, `{"version":3,"starts":"one"}`} {
		single, member := t.TempDir(), t.TempDir()
		if err := errors.Join(os.WriteFile(filepath.Join(single, singleName), []byte(text), 0o600),
			os.WriteFile(filepath.Join(member, identityName), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		_, err := OpenTokenFile(single, 1)
		_, err2 := Open(member, self, 1)
		for _, err := range []error{err, err2} {
			if err == nil || !strings.Contains(err.Error(), "install that version") || strings.Contains(err.Error(), "away") {
				t.Errorf("%s: %v; want the advice to install that version", text, err)
			}
		}
	}
}

func backup(t *testing.T, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// A member that has promised falls as it makes its log, or clears what an earlier fall left of one: its head is there, and
// no segment. It has acknowledged nothing.
func TestAFallAsTheLogIsMade(t *testing.T) {
	dir := t.TempDir()
	d, err := Open(dir, self, 1)
	if err != nil {
		t.Fatal(err)
	}
	d.ID.Promised = &peers.Promise{Cluster: peers.NewClusterID(), Members: []string{self}, Terms: peers.Terms{FirstToken: 1}}
	st, err := d.Create(quietDisk(t))
	if err = errors.Join(err, d.Save()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(st.Close(), each(filepath.Join(dir, walName, "*.wal"), os.Remove), d.Close()); err != nil {
		t.Fatal(err)
	}
	// With an entry acknowledged it is a loss.
	mark, err := openAckedMark(dir)
	if err != nil || mark.raise(1) != nil {
		t.Fatal(err)
	}
	var bad *DirError
	if _, _, err := startFrom(dir, quietDisk(t)); !errors.As(err, &bad) || !errors.Is(err, errStateMissing) {
		t.Errorf("its log is lost: %v", err)
	}
	if err := errors.Join(mark.lower(0), mark.file.Close()); err != nil {
		t.Fatal(err)
	}
	d, st, err = startFrom(dir, quietDisk(t))
	if err != nil || st != nil || d.ID.Promised == nil || exists(dir, walName) {
		t.Errorf("nothing was acknowledged: %v; a log %v, promised %v", err, st != nil, d.ID.Promised)
	}
	d.Close()
}

// A snapshot that cannot be written is an error of the disk like any other.
func TestSnapshotsThatFail(t *testing.T) {
	path := t.TempDir()
	d, err := Open(path, self, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var failed error
	o := quietDisk(t)
	o.Fail = func(err error) { failed = err }
	st, err := d.Create(o)
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	take := func(index uint64) error {
		sink, err := st.Snapshots.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			return err
		}
		_, err = sink.Write([]byte("state"))
		return errors.Join(err, sink.Close())
	}
	if err := take(1); err != nil || failed != nil {
		t.Fatalf("a snapshot: %v, %v", err, failed)
	}
	snapshots := filepath.Join(path, snapshotsName)
	if err := errors.Join(os.RemoveAll(snapshots), os.WriteFile(snapshots, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := take(2); err == nil || failed == nil {
		t.Errorf("a snapshot without a folder: %v, and the node was told %v", err, failed)
	}
}
