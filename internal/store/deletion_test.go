package store

import (
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// slowDeletions is a file system on which the deletion of a segment hangs until release is closed.
type slowDeletions struct {
	types.VFS
	release chan struct{}
	created sync.Map    // the names of files that were allocated whole
	quota   atomic.Bool // no allocation succeeds until a segment is deleted
}

func (f *slowDeletions) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.VFS.Create(dir, name, size)
	if err == nil && f.quota.Load() {
		_ = file.Close()
		return nil, syscall.EDQUOT
	}
	if err == nil {
		f.created.Store(name, true)
	}
	return file, err
}

func (f *slowDeletions) Delete(dir, name string) error {
	if _, isSegment := f.created.Load(name); isSegment {
		<-f.release
		f.quota.Store(false)
	}
	return f.VFS.Delete(dir, name)
}

// withSlowDeletions creates a member at path. It must run in virtual time.
func withSlowDeletions(t *testing.T, path string) (*runningMember, *slowDeletions) {
	files := &slowDeletions{VFS: systemFiles(), release: make(chan struct{})}
	options := quietDisk(t)
	options.Files = files
	d, err := Open(path, self, 1)
	must(t, err)
	st, err := d.Create(options)
	must(t, err)
	d.ID.Formed = true
	must(t, d.Save())
	return &runningMember{State: st, t: t, dir: d}, files
}

func (m *runningMember) segments() []string {
	return withSuffix(filepath.Join(m.dir.Path, walName), ".wal")
}

// wantWait fails unless step waits for the deletions, and ends after them. It calls meanwhile during that wait.
func (f *slowDeletions) wantWait(t *testing.T, step, meanwhile func()) {
	t.Helper()
	done := make(chan struct{})
	go func() { // ends after the deletions
		defer close(done)
		step()
	}()
	synctest.Wait()
	select {
	case <-done:
		t.Error("the step did not wait for the deletions")
	default:
		meanwhile()
	}
	close(f.release)
	<-done
}

func TestNoAppendWaitsForADeletion(t *testing.T) {
	setSegmentSize(t, 512)
	synctest.Test(t, func(t *testing.T) {
		m, files := withSlowDeletions(t, t.TempDir())
		m.append(30)
		oldest := m.segments()[0]
		must(t, m.Log.DeleteRange(1, 25))
		m.append(30) // with rotations
		must(t, m.Log.DeleteRange(45, 60))
		m.last = 44
		m.append(1)
		files.wantWait(t, m.stop, func() {})
		if m.segments()[0] == oldest {
			t.Errorf("%s outlasts the log", oldest)
		}
	})
}

// A crash leaves what a copy has: the segments of a compacted start and of an overwritten end.
func TestAStartDeletesTheSegmentsThatACrashLeft(t *testing.T) {
	setSegmentSize(t, 512)
	synctest.Test(t, func(t *testing.T) {
		m, files := withSlowDeletions(t, t.TempDir())
		m.append(25)
		m.snapshot([]byte("state"))
		m.append(35)
		must(t, m.Log.DeleteRange(1, 25), m.Log.DeleteRange(35, 60), storeBatch(m.State, 2, 35, 36))
		crashed := t.TempDir()
		files.wantWait(t, m.stop, func() { must(t, os.CopyFS(crashed, os.DirFS(m.dir.Path))) })

		history := readLogAfter(t, crashed, 25, 1)
		if history.Index != 36 || history.Term != 2 || len(history.Damage) > 0 {
			t.Errorf("a recovery finds %+v, want entry 36 of term 2", history)
		}
		restarted := &runningMember{t: t}
		must(t, restarted.open(crashed))
		defer restarted.stop()
		if last, err := restarted.Log.LastIndex(); err != nil || last != 36 {
			t.Errorf("the log ends at %d, %v; want 36", last, err)
		}
		if got, want := len(restarted.segments()), len(m.segments()); got != want {
			t.Errorf("%d segments are left, want %d", got, want)
		}
	})
}

// readLogAfter returns what a recovery reads from the log in dir, after a snapshot that ends with the given entry.
func readLogAfter(t *testing.T, dir string, index, term uint64) *Salvaged {
	history := &Salvaged{Index: index, Term: term}
	must(t, history.readLog(dir, func([]byte) error { return nil }))
	return history
}

// The old log has other entries at the snapshot's index, as that of a deposed leader does.
func TestNoEntryIsAcknowledgedBesideAReplacedLog(t *testing.T) {
	setSegmentSize(t, 512)
	for _, snapshot := range []uint64{40, 45, 100} {
		synctest.Test(t, func(t *testing.T) {
			m, files := withSlowDeletions(t, t.TempDir())
			defer m.stop()
			m.append(45)
			must(t, m.Log.DeleteRange(1, 45))
			files.wantWait(t, func() {
				must(t, storeBatch(m.State, 2, snapshot+1, snapshot+2))
				if history := readLogAfter(t, m.dir.Path, snapshot, 2); history.Index != snapshot+2 || len(history.Damage) > 0 {
					t.Errorf("after snapshot %d, a recovery finds %+v", snapshot, history)
				}
			}, func() {})
		})
	}
}

func TestAWaitCoversEveryEarlierDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, files := withSlowDeletions(t, t.TempDir())
		defer m.stop()
		m.Integrity().space.deleteLater(func() { <-files.release })
		m.Integrity().space.deleteLater(func() {})
		files.wantWait(t, m.Integrity().space.deletions.wait, func() {})
	})
}

func TestAnAllocationUnderAQuotaWaitsForTheDeletions(t *testing.T) {
	setSegmentSize(t, 512)
	synctest.Test(t, func(t *testing.T) {
		m, files := withSlowDeletions(t, t.TempDir())
		defer m.stop()
		m.append(30)
		must(t, m.Log.DeleteRange(1, 25))
		files.quota.Store(true)
		files.wantWait(t, func() { must(t, m.Log.DeleteRange(30, 30)) }, func() {}) // it starts a segment
		must(t, storeBatch(m.State, 2, 30, 31))
	})
}

func TestASnapshotInProgressWaitsForTheDeletions(t *testing.T) {
	setSegmentSize(t, 512)
	synctest.Test(t, func(t *testing.T) {
		m, files := withSlowDeletions(t, t.TempDir())
		defer m.stop()
		m.append(30)
		_, addresses := raft.NewInmemTransport("")
		sink, err := m.Snapshots.Create(raft.SnapshotVersionMax, 10, 1, raft.Configuration{}, 1, addresses)
		must(t, err, m.Log.DeleteRange(15, 30))
		files.wantWait(t, func() {
			_, err := sink.Write([]byte("state"))
			must(t, err, sink.Cancel())
		}, func() {})
	})
}

// A follower may be receiving the snapshot, or a backup reading it.
func TestADeletedSnapshotStaysWholeForItsReader(t *testing.T) {
	m := newRunningMember(t)
	const stateBytes = 9 << 20
	_, reader, err := m.Snapshots.Open(filepath.Base(m.snapshot(make([]byte, stateBytes))))
	must(t, err)
	for range 2 {
		m.append(1)
		m.snapshot(nil)
	}
	m.Integrity().space.deletions.wait()
	if read, err := io.Copy(io.Discard, reader); err != nil || read != stateBytes {
		t.Errorf("read %d bytes, %v; want %d", read, err, stateBytes)
	}
	must(t, reader.Close())
}

func TestOnlyADeletionThatHangsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := withSlowDeletions(t, t.TempDir())
		defer m.stop()
		var calls atomic.Int32
		m.Integrity().space.deletions.slow = func() { calls.Add(1) }
		for warnings, takes := range []time.Duration{deletionWarning - time.Second, time.Hour} {
			m.Integrity().space.deleteLater(func() { time.Sleep(takes) })
			time.Sleep(2 * time.Hour)
			synctest.Wait()
			if got := int(calls.Load()); got != warnings {
				t.Errorf("%d warnings after a deletion of %v, want %d", got, takes, warnings)
			}
		}
	})
}
