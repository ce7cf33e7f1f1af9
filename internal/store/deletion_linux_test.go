package store

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/diskpace"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// onSmallDisk runs test in virtual time, in a process of its own, on a tmpfs of the given size.
func onSmallDisk(t *testing.T, bytes int, test func(t *testing.T, dir string)) {
	ondisk.OnSmallDisk(t, bytes, inVirtualTime(t, test))
}

// onMount is onSmallDisk for what the shell command mount mounts at $0. The flags are for unshare.
func onMount(t *testing.T, mount string, test func(t *testing.T, dir string), flags ...string) {
	ondisk.OnMount(t, mount, inVirtualTime(t, test), flags...)
}

func inVirtualTime(t *testing.T, test func(t *testing.T, dir string)) func(disk string) {
	return func(disk string) {
		synctest.Test(t, func(t *testing.T) { test(t, filepath.Join(disk, "data")) })
	}
}

const smallSegmentBytes = 4 << 20

// fillDisk leaves room for so many segments, as another process might.
func (m *runningMember) fillDisk(segments float64) {
	free, _, err := m.Integrity().space.free(m.dir.Path)
	must(m.t, err)
	must(m.t, os.WriteFile(m.dir.Path+".filler", make([]byte, free-int64(segments*smallSegmentBytes)), 0o600))
}

// The failed allocation of a segment takes every free block of ext4.
func TestAMemberStartsAfterASegmentDidNotFitOnExt4(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount ext4")
	}
	setSegmentSize(t, smallSegmentBytes)
	const mount = `image=$(mktemp "$0/image.XXXXXX") && mkfs.ext4 -q -m0 -b4096 "$image" 32M && mount -o loop "$image" "$0"`
	onMount(t, mount, func(t *testing.T, dir string) {
		memberDir(t, dir, 1)
		d, st, err := startFrom(dir, tolerantDisk(t))
		must(t, err)
		m := &runningMember{State: st, t: t, dir: d, last: 2}
		defer m.stop()
		m.fillDisk(0.5)
		must(t, m.Log.StoreLog(&raft.Log{Index: 2, Term: 1, Data: make([]byte, smallSegmentBytes)}))
		if storeBatch(st, 1, 3, 3) == nil {
			t.Fatal("the next segment fits")
		}
		if free, _, err := m.Integrity().space.free(dir); err != nil || free < smallSegmentBytes/4 {
			t.Errorf("the failure leaves %d bytes free, %v; want about half a segment", free, err)
		}
		must(t, m.restart())
		m.append(1)
	})
}

// A member that installs a snapshot allocates two segments, one after the other. The second fits only once the old log is gone.
func TestInstallingASnapshotWaitsForRoom(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	onSmallDisk(t, 8*smallSegmentBytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		m.append(10)
		m.last = 1000
		m.snapshot(make([]byte, 1<<20))
		must(t, m.Log.DeleteRange(1, 10))
		m.fillDisk(0.5)
		files.wantWait(t, func() { m.append(1) }, func() {})
		must(t, m.restart())
		defer m.stop()
		if last, err := m.Log.LastIndex(); err != nil || last != 1001 {
			t.Errorf("the log ends at %d, %v; want 1001", last, err)
		}
	})
}

// After a crash, a start may allocate a segment before it deletes the old ones.
func TestAShortDiskLeavesNoDeletionPending(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	onSmallDisk(t, 8*smallSegmentBytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		defer m.stop()
		m.append(10)
		must(t, m.Log.DeleteRange(10, 10), storeBatch(m.State, 2, 10, 12)) // in a second segment
		m.fillDisk(headroomSegments - 0.5)
		files.wantWait(t, func() { must(t, m.Log.DeleteRange(1, 10)) }, func() {})
	})
}

func TestTheLogLeavesRoomForASnapshotWhileADeletionHangs(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	onSmallDisk(t, 20*smallSegmentBytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		defer m.stop()
		m.append(10)
		m.snapshot(make([]byte, 4*smallSegmentBytes))
		must(t, m.Log.DeleteRange(10, 10), storeBatch(m.State, 2, 10, 12), m.Log.DeleteRange(1, 10))
		m.fillDisk(5.5)
		files.wantWait(t, func() { must(t, m.Log.DeleteRange(12, 12)) }, func() {}) // it starts a segment, which would fit
	})
}

// In virtual time, only the pauses between the steps take any.
func TestOldFilesAreFreedInStepsUnlessSomebodyWaits(t *testing.T) {
	const bytes = 16 << 20
	setSegmentSize(t, bytes)
	onSmallDisk(t, 16*bytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		defer m.stop()
		close(files.release)
		wantPauses := func(what string, want time.Duration) {
			began := time.Now()
			<-m.Integrity().space.deletions.last.Load().(chan struct{})
			if got := time.Since(began) / diskpace.StepPause; got != want {
				t.Errorf("%s: %d pauses, want %d", what, got, want)
			}
		}
		for range 3 {
			m.append(1)
			m.snapshot(make([]byte, bytes))
		}
		wantPauses("a snapshot", 3)
		must(t, m.Log.DeleteRange(1, m.last))
		wantPauses("the older snapshot and a segment", 6)

		m.append(1)
		must(t, m.Log.DeleteRange(1, m.last))
		began := time.Now()
		m.Integrity().space.deletions.wait()
		if waited := time.Since(began); waited > diskpace.StepPause {
			t.Errorf("a wait took %v, want at most one pause", waited)
		}
	})
}

func TestADeletionNeedsOneDescriptor(t *testing.T) {
	m := newRunningMember(t)
	files := m.Integrity().log.files
	must(t, os.WriteFile(filepath.Join(m.dir.Path, "old"), nil, 0o600))
	lowest, err := syscall.Dup(0)
	must(t, err, syscall.Close(lowest))
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: uint64(lowest) + 1, Max: limit.Max}))
	err = files.Delete(m.dir.Path, "old")
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit), err)
}

func TestAStartFreesOldSegmentsWithoutPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newRunningMember(t)
		m.append(3)
		left := filepath.Join(m.dir.Path, walName, "00000000000000000001-00000000000000f0.wal")
		must(t, os.WriteFile(left, nil, 0o600), os.Truncate(left, 64<<20))
		began := time.Now()
		must(t, m.restart())
		if took := time.Since(began); took > 0 || exists(left) {
			t.Errorf("the start paused for %v, and left the segment: %v", took, exists(left))
		}
	})
}

// A crash during a rotation leaves a listed segment without a file, which the start must allocate.
func TestAStartOnAFullDiskAsksForSpace(t *testing.T) {
	setSegmentSize(t, smallSegmentBytes)
	onSmallDisk(t, 8*smallSegmentBytes, func(t *testing.T, dir string) {
		m, files := withSlowDeletions(t, dir)
		close(files.release)
		m.append(10)
		must(t, m.Log.DeleteRange(10, 10)) // it starts a segment
		m.stop()
		must(t, os.Remove(m.segments()[1]))
		m.fillDisk(0.5)
		err := m.open(dir)
		if err == nil || !strings.HasSuffix(err.Error(), "free some space on its disk, and restart") {
			t.Fatalf("the start says %v, want it to ask for space", err)
		}
		must(t, os.Remove(dir+".filler"), m.open(dir))
		defer m.stop()
		if last, err := m.Log.LastIndex(); err != nil || last != 9 {
			t.Errorf("the log ends at %d, %v; want 9", last, err)
		}
	})
}

func TestAStartThatCannotCountItselfAsksForSpace(t *testing.T) {
	onSmallDisk(t, 1<<20, func(t *testing.T, dir string) {
		_ = os.WriteFile(dir+".filler", make([]byte, 2<<20), 0o600) // fails once the disk is full
		_, err := OpenTokenFile(dir, 1)
		wantRemedy(t, "a standalone node", err, freeDisk)
		_, _, err = startFrom(dir, quietDisk(t))
		wantRemedy(t, "a member", err, freeDisk)
	})
}
