package server

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// readFunc is an io.Reader.
type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// memberWithALock returns a member whose table holds one key, and its snapshot.
func memberWithALock(t *testing.T) (*member, []byte) {
	m := outsider(t).member
	by := locktable.Proposer{Stint: 1}
	start := &locktable.Record{By: by, Entries: []locktable.Entry{{Kind: locktable.Start}}}
	grant := &locktable.Record{
		By: by, Seq: 1, Entries: []locktable.Entry{{Kind: locktable.Step, Asks: 1}},
		Asks: []locktable.Ask{{Keys: locktable.KeySet("\x01k"), Lease: time.Hour}},
	}
	if err := m.Apply([][]byte{locktable.AppendRecord(nil, start), locktable.AppendRecord(nil, grant)}); err != nil {
		t.Fatal(err)
	}
	return m, m.Snapshot()()
}

func heldKeys(m *member) (held int) {
	m.decider.call(func() { held = m.decider.table.Counts().Held })
	return held
}

func TestRestoreHoldsOneStateAtATime(t *testing.T) {
	m, snapshot := memberWithALock(t)
	source := bytes.NewReader(snapshot)
	err := m.RestoreSnapshot(readFunc(func(p []byte) (int, error) {
		if held := heldKeys(m); held != 0 || m.HighestToken() != 1 {
			t.Errorf("during the restore: %d keys and highest token %d, want 0 and 1", held, m.HighestToken())
		}
		return source.Read(p)
	}))
	if err != nil || heldKeys(m) != 1 {
		t.Errorf("after the restore: %d keys and error %v, want 1 key", heldKeys(m), err)
	}
}

// The error is what takes the member out of its cluster.
func TestCutRestoreFails(t *testing.T) {
	m, snapshot := memberWithALock(t)
	for size := range snapshot {
		for _, end := range []error{io.EOF, io.ErrClosedPipe} {
			cut := io.MultiReader(bytes.NewReader(snapshot[:size]), iotest.ErrReader(end))
			if err := m.RestoreSnapshot(cut); !errors.Is(err, errLog) {
				t.Fatalf("%v after %d of %d bytes: got %v", end, size, len(snapshot), err)
			}
		}
	}
}

func TestRestoreFailsIfTheServerStopsMeanwhile(t *testing.T) {
	d := newDecider(newHost(1), locktable.Limits{}, 1)
	d.kick = func(int) {}
	m := &member{decider: d}
	source := bytes.NewReader(m.Snapshot()())
	close(d.ended)
	err := m.RestoreSnapshot(readFunc(func(p []byte) (int, error) {
		d.turn.TryLock() // as a stop does for its last review of the leases
		return source.Read(p)
	}))
	if !errors.Is(err, errRestoreAfterStop) {
		t.Errorf("got %v, want %v", err, errRestoreAfterStop)
	}
}
