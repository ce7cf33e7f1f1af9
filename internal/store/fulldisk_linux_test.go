package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// waitingMember waits for space, and fails the test if it calls Options.Fail.
func waitingMember(t *testing.T, dir string) *runningMember {
	memberDir(t, dir, 1)
	d, st, err := startFrom(dir, quietDisk(t))
	must(t, err)
	st.WaitForSpace()
	return &runningMember{State: st, t: t, dir: d, last: 1}
}

// Virtual time would stand still, because the append waits for a mutex of raft-wal.
func TestTheLogWaitsForRoomForASegment(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	ondisk.OnSmallDisk(t, 8*smallSegmentBytes, func(disk string) {
		dir := filepath.Join(disk, "data")
		m := waitingMember(t, dir)
		defer m.stop()
		m.fillDisk(0.5)
		must(t, m.Log.StoreLog(&raft.Log{Index: 2, Term: 1, Data: make([]byte, smallSegmentBytes)}))
		stored := make(chan error, 1)
		go func() { stored <- storeBatch(m.State, 1, 3, 3) }() // ends once there is room
		for !m.Full() {
			select {
			case err := <-stored:
				t.Fatalf("the append does not wait: %v", err)
			case <-time.After(time.Millisecond):
			}
		}
		if !m.Stalled() {
			t.Error("a full disk does not count as stalled")
		}

		crashed := t.TempDir()
		must(t, os.CopyFS(crashed, os.DirFS(dir)))
		d, st, err := startFrom(crashed, quietDisk(t))
		must(t, err)
		must(t, storeBatch(st, 1, 3, 3), st.Close(), d.Close())

		must(t, os.Remove(dir+".filler"), <-stored)
		if m.Full() {
			t.Error("the disk still counts as full")
		}
		must(t, m.restart())
		if last, err := m.Log.LastIndex(); err != nil || last != 3 {
			t.Errorf("the log ends at %d, %v; want 3", last, err)
		}
	})
}

func TestASnapshotThatDoesNotFitOnlyFailsItsAttempt(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	onSmallDisk(t, 8*smallSegmentBytes, func(t *testing.T, dir string) {
		m := waitingMember(t, dir)
		defer m.stop()
		_, transport := raft.NewInmemTransport("")
		attempt := func(bytes int) error {
			sink, err := m.Snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, transport)
			if err != nil {
				return err
			}
			for ; bytes > 0 && err == nil; bytes -= 1024 {
				_, err = sink.Write(make([]byte, 1024))
			}
			if err != nil {
				_ = sink.Cancel() // it fails too
				return err
			}
			return sink.Close()
		}
		const room = smallSegmentBytes / 4
		withoutMeta := room - os.Getpagesize()
		for step, c := range map[string]struct{ room, bytes int }{
			"create": {0, 1024}, "write": {room, 2 * room}, "close": {room, withoutMeta + 1024},
		} {
			m.fillDisk(float64(c.room) / smallSegmentBytes)
			if err := attempt(c.bytes); !IsFull(err) {
				t.Fatalf("%s: the attempt ends with %v", step, err)
			}
			free, _, err := m.Integrity().space.free(dir)
			left := withSuffix(filepath.Join(dir, snapshotsName), "")
			if err != nil || free != int64(c.room) || len(left) > 0 || m.Integrity().SnapshotMayFit() {
				t.Errorf("%s: %d of %d bytes are free, beside %v: %v", step, free, c.room, left, err)
			}
			must(t, os.Remove(dir+".filler"))
			if !m.Integrity().SnapshotMayFit() {
				t.Errorf("%s: the next attempt waits although there is room", step)
			}
		}
		must(t, attempt(room))
	})
}
