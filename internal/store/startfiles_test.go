package store

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// contentsOf returns all files below dir, by their relative paths.
func contentsOf(t *testing.T, dir string) map[string]string {
	contents := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		contents[name] = string(content)
		return err
	}))
	return contents
}

// writeAll keeps the inodes of the files that exist, as cp does.
func writeAll(t *testing.T, dir string, contents map[string]string) {
	for name, content := range contents {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
	}
}

func TestNothingIsRestoredInADirectoryThatMayHaveBeenReplaced(t *testing.T) {
	for name, replace := range map[string]func(m *runningMember, dir string, old map[string]string){
		"by an empty one": func(m *runningMember, dir string, _ map[string]string) {
			must(m.t, os.RemoveAll(dir), os.Mkdir(dir, 0o700))
			if err := m.dir.SavePeers(nil); !errors.Is(err, errReplaced) {
				m.t.Errorf("saving the peers: %v", err)
			}
		},
		"by an exact copy": func(m *runningMember, dir string, old map[string]string) {
			must(m.t, os.RemoveAll(dir))
			writeAll(m.t, dir, old)
		},
		"only its log": func(m *runningMember, dir string, old map[string]string) {
			must(m.t, os.RemoveAll(filepath.Join(dir, walName)))
			writeAll(m.t, dir, old)
		},
		"in place, without an entry": func(m *runningMember, dir string, old map[string]string) {
			m.append(1)
			writeAll(m.t, dir, old)
		},
		"in place, without a vote": func(m *runningMember, dir string, old map[string]string) {
			must(m.t, m.Stable.SetUint64([]byte("vote"), 7))
			writeAll(m.t, dir, old)
		},
		"in place, without a peer's start": func(m *runningMember, dir string, old map[string]string) {
			must(m.t, m.dir.SavePeers(map[peers.Incarnation]peers.Start{{1}: {Count: 2}}))
			writeAll(m.t, dir, old)
		},
		"in place, by a backup": func(m *runningMember, dir string, _ map[string]string) {
			_, err := MarkBackup(dir)
			must(m.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newRunningMember(t)
			dir, files := m.dir.Path, m.Integrity()
			replace(m, dir, contentsOf(t, dir))
			must(t, os.RemoveAll(filepath.Join(dir, ackedName)), os.RemoveAll(filepath.Join(dir, identityName)))
			before := contentsOf(t, dir)
			files.Verify()
			must(t, files.RepairFiles())
			if !files.Damaged() || files.Repairable() || files.Found() != 1 {
				t.Errorf("damaged %v, repairable %v, found %d times", files.Damaged(), files.Repairable(), files.Found())
			}
			if !maps.Equal(before, contentsOf(t, dir)) {
				t.Error("the directory was written to")
			}
		})
	}
}

func TestARestoreNoticesASwapAfterTheCheck(t *testing.T) {
	path := t.TempDir()
	known := noteDir(path)
	must(t, os.Rename(path, path+".old"), os.Mkdir(path, 0o700))
	if _, err := known.restore(identityName, nil); !errors.Is(err, errReplaced) || len(contentsOf(t, path)) > 0 {
		t.Errorf("got %v and the files %v", err, contentsOf(t, path))
	}
}

func TestEveryFlippedBitOfASmallFileIsFound(t *testing.T) {
	m := newRunningMember(t)
	files := m.Integrity()
	for _, name := range []string{ackedName, peersName, identityName} {
		withEachBitFlipped(t, filepath.Join(m.dir.Path, name), func(offset int) {
			files.Verify()
			if !files.Damaged() {
				t.Fatalf("%s: damage at byte %d was not found", name, offset)
			}
		})
		files.Verify()
		if files.Damaged() {
			t.Fatalf("%s is intact again, but counts as damaged", name)
		}
	}
}

func TestChangingFilesAreNotTakenForDamaged(t *testing.T) {
	m := newRunningMember(t)
	changed := make(chan struct{})
	go func() { // ends after its rounds
		defer close(changed)
		for round := range uint64(20) {
			m.dir.ID.Starts++
			starts := map[peers.Incarnation]peers.Start{{1}: {Count: round}}
			if err := errors.Join(m.dir.Save(), m.dir.SavePeers(starts), m.Stable.SetUint64([]byte("vote"), round)); err != nil {
				t.Error(err)
			}
		}
	}()
	staysIntactUntil(t, m.Integrity(), changed)
}

func TestTheLostSegmentOfAnEmptyLogIsFound(t *testing.T) {
	m := newRunningMember(t)
	files := m.Integrity()
	m.snapshot(nil)
	must(t, m.Log.DeleteRange(1, m.last))
	files.space.deletions.wait()
	must(t, os.Remove(withSuffix(files.segments.dir, ".wal")[0]))
	files.Verify()
	must(t, files.RepairLog())
	if !files.Damaged() {
		t.Fatal("a start would be refused, but nothing counts as damaged")
	}
	m.append(1)
	m.snapshot(nil)
	must(t, files.RepairLog(), m.restart())
}

func TestATokenFileIsRestoredOnlyInItsOwnDirectory(t *testing.T) {
	dir := t.TempDir()
	tokens, err := OpenTokenFile(dir, 1)
	must(t, err)
	defer func() { must(t, tokens.Close()) }()
	damage, err := tokens.Repair()
	must(t, damage, err)
	before := contentsOf(t, dir)

	must(t, os.Remove(filepath.Join(dir, singleName)))
	damage, err = tokens.Repair()
	if damage == nil || err != nil || !maps.Equal(before, contentsOf(t, dir)) {
		t.Errorf("a lost file: found %v, failed with %v", damage, err)
	}

	must(t, os.RemoveAll(dir))
	writeAll(t, dir, map[string]string{lockName: ""})
	if _, err = tokens.Repair(); !errors.Is(err, ErrBeyondRepair) || exists(dir, singleName) {
		t.Errorf("a replaced directory: %v", err)
	}
}

func TestOnlyAnOptionalSnapshotMayLackSpaceOrPermission(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EACCES, syscall.EPERM} {
		m := newRunningMember(t)
		var failure error
		m.Integrity().budget.fail = func(err error) { failure = err }
		snapshots := m.Integrity().snapshots
		snapshots.writer = refusedSnapshots{cause: cause}
		write := func() error {
			_, err := snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
			return err
		}
		if err := m.Integrity().TrySnapshot(write); !errors.Is(err, cause) || failure != nil {
			t.Errorf("for a repair: returned %v, failed with %v", err, failure)
		}
		if err := write(); !errors.Is(failure, cause) {
			t.Errorf("for a compaction: returned %v, failed with %v", err, failure)
		}
	}
}

type refusedSnapshots struct {
	raft.SnapshotStore
	cause error
}

func (s refusedSnapshots) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return nil, s.cause
}
