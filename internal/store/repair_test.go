package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// runningMember is an open data directory, whose entries are applied as soon as they are stored.
type runningMember struct {
	*State
	t    *testing.T
	dir  *Dir
	last uint64
}

func newRunningMember(t *testing.T) *runningMember {
	setSegmentSize(t, 512)
	path := t.TempDir()
	memberDir(t, path, 1)
	m := &runningMember{t: t, last: 1}
	must(t, m.open(path))
	t.Cleanup(m.stop)
	return m
}

func (m *runningMember) open(path string) (err error) {
	o := quietDisk(m.t)
	o.Applied = func() uint64 { return m.last }
	m.dir, m.State, err = startFrom(path, o)
	return err
}

func (m *runningMember) stop() {
	if m.dir != nil {
		must(m.t, m.Close(), m.dir.Close())
	}
}

func (m *runningMember) restart() error {
	m.stop()
	return m.open(m.dir.Path)
}

func (m *runningMember) append(entries int) {
	for range entries {
		m.last++
		must(m.t, m.Log.StoreLog(&raft.Log{Index: m.last, Term: 1, Data: fmt.Appendf(nil, "entry %d", m.last)}))
	}
}

// snapshot returns the directory of a new snapshot.
func (m *runningMember) snapshot(state []byte) string {
	members := raft.Configuration{Servers: []raft.Server{{ID: "#aa", Address: "one:6225#aa"}, {ID: "#bb", Address: "two:6225#bb"}}}
	_, addresses := raft.NewInmemTransport("")
	sink, err := m.Snapshots.Create(raft.SnapshotVersionMax, m.last, 1, members, 1, addresses)
	must(m.t, err)
	_, err = sink.Write(state)
	must(m.t, err, sink.Close(), sink.Close())
	return filepath.Join(m.dir.Path, snapshotsName, sink.ID())
}

// withEachBitFlipped calls check while one bit of the file is flipped.
func withEachBitFlipped(t *testing.T, path string, check func(offset int)) {
	content, err := os.ReadFile(path)
	must(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	for offset, b := range content {
		for bit := range 8 {
			_, err = file.WriteAt([]byte{b ^ 1<<bit}, int64(offset))
			must(t, err)
			check(offset)
		}
		_, err = file.WriteAt([]byte{b}, int64(offset))
		must(t, err)
	}
	must(t, file.Close())
}

func TestEveryFlippedBitOfASnapshotIsFound(t *testing.T) {
	known, err := readKnownSnapshot(newRunningMember(t).snapshot([]byte("state")))
	must(t, err)
	for _, name := range []string{snapshotMetaName, snapshotStateName} {
		withEachBitFlipped(t, filepath.Join(known.path, name), func(offset int) {
			if known.verify() == nil {
				t.Fatalf("%s: damage at byte %d was not found", name, offset)
			}
		})
	}
	must(t, known.verify())
}

func TestAStartAcceptsNoOtherPositionOrVoters(t *testing.T) {
	known, err := readKnownSnapshot(newRunningMember(t).snapshot([]byte("state")))
	must(t, err)
	withEachBitFlipped(t, filepath.Join(known.path, snapshotMetaName), func(offset int) {
		read, err := readKnownSnapshot(known.path)
		if err != nil || read.verify() != nil {
			return
		}
		got, want := read.meta, known.meta
		if got.Index != want.Index || got.Term != want.Term || !reflect.DeepEqual(got.Configuration, want.Configuration) {
			t.Fatalf("with damage at byte %d, a start accepts %s", offset, read.metaFile)
		}
	})
}

func TestASnapshotThatIsDamagedWhileItIsSentStaysIncomplete(t *testing.T) {
	m := newRunningMember(t)
	path := m.snapshot(bytes.Repeat([]byte("state"), 10_000))
	meta, state, err := m.Snapshots.Open(filepath.Base(path))
	must(t, err, overwrite(filepath.Join(path, snapshotStateName), 0))
	sent, err := io.Copy(io.Discard, state)
	if sent >= meta.Size || !errors.Is(err, errChecksum) {
		t.Errorf("%d of %d bytes were sent: %v", sent, meta.Size, err)
	}
	must(t, state.Close())
}

// The library would take the missing ID for the name of the directory with all snapshots.
func TestDamagedMetadataDoesNotChooseWhatIsRemoved(t *testing.T) {
	m := newRunningMember(t)
	must(t, edit(filepath.Join(m.snapshot(nil), snapshotMetaName), `"ID"`, `"HD"`))
	var want []string
	for range 2 {
		m.append(1)
		want = append(want, m.snapshot(nil))
	}
	if got := withSuffix(filepath.Dir(want[0]), ""); !reflect.DeepEqual(got, want) {
		t.Errorf("the snapshots are %q, want %q", got, want)
	}
}

func TestEveryFlippedBitOfASegmentIsFound(t *testing.T) {
	m := newRunningMember(t)
	m.append(11)
	segments := m.Integrity().segments
	paths := withSuffix(segments.dir, ".wal")
	if len(paths) != 2 {
		t.Fatalf("got %q, want a sealed segment and an unsealed one", paths)
	}
	for i, info := range segments.stored.Load().Segments {
		must(t, verifySegmentFile(paths[i], info, m.last, new(atomic.Int64)))
		content, err := os.ReadFile(paths[i])
		must(t, err)
		used := len(bytes.TrimRight(content, "\x00"))
		withEachBitFlipped(t, paths[i], func(offset int) {
			// Nothing reads the three bytes after the type of a commit frame.
			within := offset % frameAlignBytes
			reserved := bytes.HasPrefix(content[offset-within:], []byte{3, 0, 0, 0}) && within >= 1 && within <= 3
			if offset < used && !reserved && verifySegmentFile(paths[i], info, m.last, new(atomic.Int64)) == nil {
				t.Fatalf("segment %d: damage at byte %d was not found", i, offset)
			}
		})
	}
}

func FuzzVerifySegment(f *testing.F) {
	f.Add(append(make([]byte, segmentHeaderBytes), 1, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0))
	f.Fuzz(func(t *testing.T, content []byte) {
		tooMany := uint64(len(content)/frameHeaderBytes + 1)
		if verifySegment(bytes.NewReader(content), types.SegmentInfo{BaseIndex: 1}, tooMany) == nil {
			t.Errorf("%d bytes pass for %d entries", len(content), tooMany)
		}
	})
}

func TestAChangingLogIsNotTakenForDamaged(t *testing.T) {
	m := newRunningMember(t)
	changed := make(chan struct{})
	go func() { // ends after its rounds
		defer close(changed)
		for range 15 {
			m.append(12)
			m.last -= 2
			if err := errors.Join(m.Log.DeleteRange(m.last+1, m.last+2), m.Log.DeleteRange(1, m.last-3)); err != nil {
				t.Error(err)
			}
			m.snapshot([]byte("state"))
		}
	}()
	staysIntactUntil(t, m.Integrity(), changed)
}

func staysIntactUntil(t *testing.T, files *Integrity, changed <-chan struct{}) {
	t.Helper()
	for running := true; running; files.Verify() {
		select {
		case <-changed:
			running = false
		default:
		}
	}
	if found := files.Found(); found != 0 {
		t.Errorf("damage was found %d times", found)
	}
}

func TestARepairKeepsWhatNoSnapshotCovers(t *testing.T) {
	m := newRunningMember(t)
	files := m.Integrity()
	m.snapshot(nil)
	must(t, spoil(m.dir.Path, "entry 1", 0))
	files.Verify()
	m.append(1) // it seals the segment
	must(t, files.RepairLog())
	if !files.Damaged() {
		t.Fatal("entry 2 was removed, although no snapshot has it")
	}
	m.snapshot(nil)
	m.append(2)
	must(t, files.RepairLog())
	if files.Damaged() || files.Found() != 1 {
		t.Errorf("damaged: %v, found %d times; want one repair", files.Damaged(), files.Found())
	}
	must(t, m.restart())
	must(t, m.Log.GetLog(3, new(raft.Log)), m.Log.GetLog(4, new(raft.Log)))
}

func TestAnEmptyLogNeedsItsSnapshot(t *testing.T) {
	for name, harm := range map[string]func(newest string) error{
		"damaged":     func(newest string) error { return overwrite(filepath.Join(newest, snapshotStateName), 0) },
		"missing":     os.RemoveAll,
		"all missing": func(newest string) error { return os.RemoveAll(filepath.Dir(newest)) },
	} {
		m := newRunningMember(t)
		m.snapshot([]byte("older"))
		m.append(2)
		newest := m.snapshot([]byte("newer"))
		must(t, m.Log.DeleteRange(1, m.last), m.restart(), harm(newest))
		if err := m.restart(); !errors.Is(err, errSnapshotMissing) {
			t.Errorf("%s: got %v, want %v", name, err, errSnapshotMissing)
		}
	}
}
