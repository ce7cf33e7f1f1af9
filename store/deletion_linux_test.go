package store

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
)

// smallDiskVariable names the mount point in the process that onSmallDisk starts.
const smallDiskVariable = "TICKETING_TEST_SMALL_DISK"

// onSmallDisk runs test in virtual time, in a process of its own, on a tmpfs of the given size.
func onSmallDisk(t *testing.T, bytes int, test func(t *testing.T, dir string)) {
	if dir := os.Getenv(smallDiskVariable); dir != "" {
		synctest.Test(t, func(t *testing.T) { test(t, filepath.Join(dir, "data")) })
		return
	}
	dir := t.TempDir()
	script := fmt.Sprintf(`mount -t tmpfs -o size=%d none "$0" && exec "$@"`, bytes)
	mounted := []string{"--map-root-user", "--mount", "sh", "-c", script, dir}
	if out, err := exec.CommandContext(t.Context(), "unshare", append(mounted, "true")...).CombinedOutput(); err != nil {
		t.Skipf("needs a mount namespace: %v: %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", append(mounted, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	cmd.Env = append(os.Environ(), smallDiskVariable+"="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// A member that installs a snapshot allocates two segments, one after the other, while it still has its old one.
func TestInstallingASnapshotNeedsRoomForTwoSegments(t *testing.T) {
	const segmentBytes = 16 << 20
	setSegmentSize(t, segmentBytes)
	onSmallDisk(t, 2*segmentBytes+2<<20, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		m.append(10)
		m.last = 1000
		m.snapshot(make([]byte, 1<<20))
		must(t, m.Log.DeleteRange(1, 10))
		segments := m.Integrity().segments
		list := segments.stored.Load()
		files.wantWait(t, func() { m.append(1) }, func() {
			if segments.stored.Load() != list {
				t.Error("the list names a segment for which a start after a crash would have no room")
			}
		})
		must(t, m.restart())
		defer m.stop()
		if last, err := m.Log.LastIndex(); err != nil || last != 1001 {
			t.Errorf("the log ends at %d, %v; want 1001", last, err)
		}
	})
}

func TestASnapshotGetsTheRoomOfADeletedSegment(t *testing.T) {
	const segmentBytes = 16 << 20
	setSegmentSize(t, segmentBytes)
	onSmallDisk(t, 2*segmentBytes+2<<20, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		defer m.stop()
		m.append(10)
		m.snapshot(nil)
		must(t, m.Log.DeleteRange(1, 10))
		m.last = 1000
		files.wantWait(t, func() { m.snapshot(make([]byte, segmentBytes)) }, func() {})
	})
}

func TestTheLogLeavesRoomForASnapshotWhileADeletionHangs(t *testing.T) {
	const segmentBytes, stateBytes = 4 << 20, 24 << 20
	setSegmentSize(t, segmentBytes)
	onSmallDisk(t, 2*stateBytes+3*segmentBytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		defer m.stop()
		m.append(10)
		m.snapshot(make([]byte, stateBytes))
		must(t, m.Log.DeleteRange(1, 10))
		m.last = 1000 // so the next entry starts a segment, which would fit
		files.wantWait(t, func() { m.append(1) }, func() {})
		m.snapshot(make([]byte, stateBytes))
	})
}
