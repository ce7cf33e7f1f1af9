package store

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// filledSegment makes the directory of a member that fell as an entry filled a segment, before the library had noted that. It
// returns the entry's index, and the mark as it was before that entry.
func filledSegment(t *testing.T, dir string) (last uint64, mark []byte) {
	t.Helper()
	memberDir(t, dir, 3)
	d, st, err := startFrom(dir, quietDisk(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := st.Log.DeleteRange(1, 1); err != nil { // the segment begins before the log
		t.Fatal(err)
	}
	head := filepath.Join(dir, walName, walMetaName)
	var segments []string
	var noted []byte
	for last = 3; len(segments) < 2; {
		var err1, err2 error
		noted, err1 = os.ReadFile(head)
		mark, err2 = os.ReadFile(filepath.Join(dir, ackedName))
		last++
		// The library goes on to the next segment behind the writer's back; what deletes waits for that.
		if err := errors.Join(err1, err2, st.Log.StoreLog(&raft.Log{Index: last, Term: 1}), st.Log.DeleteRange(last+1, last+1)); err != nil {
			t.Fatal(err)
		}
		segments, _ = filepath.Glob(filepath.Join(dir, walName, "*.wal"))
	}
	if err := errors.Join(st.Close(), d.Close(), os.Remove(segments[1]), os.WriteFile(head, noted, 0o600)); err != nil {
		t.Fatal(err)
	}
	return last, mark
}

func TestAFallAsASegmentFills(t *testing.T) {
	size := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = 4096
	defer func() { wal.DefaultSegmentSize = size }()
	for _, c := range []struct {
		name string
		fall func(dir string, mark []byte) error
		lost uint64
	}{
		{"behind the write", func(string, []byte) error { return nil }, 0},
		{"in the midst of it", func(dir string, mark []byte) error {
			return errors.Join(os.WriteFile(filepath.Join(dir, ackedName), mark, 0o600),
				each(filepath.Join(dir, walName, "*.wal"), func(f string) error {
					b, err := os.ReadFile(f)
					written := len(bytes.TrimRight(b, "\x00"))
					clear(b[written-16:])
					return errors.Join(err, os.WriteFile(f, b, 0o600))
				}))
		}, 1},
	} {
		dir := t.TempDir()
		last, mark := filledSegment(t, dir)
		if err := c.fall(dir, mark); err != nil {
			t.Fatal(err)
		}
		last -= c.lost
		for range 3 {
			d, st, err := startFrom(dir, quietDisk(t))
			if err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
			first, err1 := st.Log.FirstIndex()
			end, err2 := st.Log.LastIndex()
			if err := errors.Join(err1, err2); err != nil || first != 2 || end != last {
				t.Errorf("%s: the log has %d to %d, %v; want 2 to %d", c.name, first, end, err, last)
			}
			for range 100 { // two segments
				last++
				if err := st.Log.StoreLog(&raft.Log{Index: last, Term: 1}); err != nil {
					t.Fatalf("%s: entry %d: %v", c.name, last, err)
				}
			}
			if err := errors.Join(st.Close(), d.Close()); err != nil {
				t.Fatal(err)
			}
		}
	}
}
