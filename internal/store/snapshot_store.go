package store

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

var errNotNewest = errors.New("a newer snapshot has replaced it")

// snapshotStore is a raft.SnapshotStore that offers only its newest snapshot, and only while that is
// intact. The library's store does nothing but write: it would list, send and delete snapshots by
// whatever their meta.json says.
type snapshotStore struct {
	writer raft.SnapshotStore
	dir    string
	space  *space
	// report is told of damage, once until it is repaired.
	report func(damage error)
	// failed is told the result of each write, and returns it.
	failed func(error) error

	missed atomic.Bool // Open has failed; see Integrity.TakeMissed

	finishing sync.Mutex // held while a snapshot is moved into place, and others are removed

	mu      sync.Mutex     // never held during I/O
	newest  *knownSnapshot // nil if there is none
	damage  error          // of newest
	skipped error          // of a later snapshot, which the start has passed over
}

// openSnapshotStore finds the newest intact snapshot of a data directory.
func openSnapshotStore(dataDir string, log hclog.Logger, disk *space, report func(error), failed func(error) error) (*snapshotStore, error) {
	// The library would create the directory without syncing its name.
	if err := makeDir(filepath.Join(dataDir, snapshotsName)); err != nil {
		return nil, err
	}
	writer, err := raft.NewFileSnapshotStoreWithLogger(dataDir, math.MaxInt, log)
	if err != nil {
		return nil, err
	}
	s := &snapshotStore{writer: writer, dir: filepath.Join(dataDir, snapshotsName), space: disk, report: report, failed: failed}
	stored, err := listSnapshots(s.dir)
	if err != nil {
		return nil, err
	}
	for _, dir := range stored {
		snapshot, err := readKnownSnapshot(dir.path)
		if err == nil {
			err = snapshot.verify()
		}
		if outOfDescriptors(err) {
			return nil, err
		}
		if err == nil {
			s.newest = snapshot
			break
		}
		if s.skipped == nil {
			s.skipped = fmt.Errorf("snapshot %s: %w", dir.path, err)
			report(s.skipped)
		}
	}
	return s, nil
}

// current returns the newest snapshot or nil, and the damage that has been found in it.
func (s *snapshotStore) current() (*knownSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest, s.damage
}

// nextBytes returns the most that the next snapshot should take, with a log of this size. It is never 0.
func (s *snapshotStore) nextBytes(logBytes int) int64 {
	estimate := max(int64(logBytes), 1)
	if snapshot, _ := s.current(); snapshot != nil {
		estimate += snapshot.meta.Size
	}
	return estimate
}

func (s *snapshotStore) damaged() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damage != nil || s.skipped != nil
}

// verifyNewest reads the newest snapshot, and records any damage. It returns nil if there is none.
func (s *snapshotStore) verifyNewest() (*knownSnapshot, error) {
	snapshot, damage := s.current()
	if snapshot == nil || damage != nil {
		return nil, damage
	}
	err := snapshot.verify()
	if err == nil {
		return snapshot, nil
	}
	err = fmt.Errorf("snapshot %s: %w", snapshot.path, err)
	if !outOfDescriptors(err) {
		s.noteDamage(snapshot, err)
	}
	return nil, err
}

func (s *snapshotStore) noteDamage(snapshot *knownSnapshot, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A snapshot that has been replaced may have been removed under its reader.
	if s.newest == snapshot && s.damage == nil {
		s.damage = err
		s.report(err)
	}
}

// List implements raft.SnapshotStore. It does not read the disk.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	snapshot, _ := s.current() // Open reports the damage
	if snapshot == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{new(snapshot.meta.SnapshotMeta)}, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	snapshot, err := s.verifyNewest()
	if err != nil {
		s.missed.Store(true)
		return nil, nil, err
	}
	if snapshot == nil || snapshot.meta.ID != id {
		return nil, nil, fmt.Errorf("snapshot %s: %w", id, errNotNewest)
	}
	state, err := snapshot.openState()
	return new(snapshot.meta.SnapshotMeta), state, err
}

// finish makes a snapshot durable, and then removes those that are no longer needed.
func (s *snapshotStore) finish(sink raft.SnapshotSink) error {
	s.finishing.Lock()
	defer s.finishing.Unlock()
	if err := sink.Close(); err != nil {
		return err
	}
	written, err := readKnownSnapshot(filepath.Join(s.dir, sink.ID()))
	if err != nil {
		return err
	}
	s.removeAllBut(s.adopt(written))
	return nil
}

// removeOlder removes all snapshots but the newest. Once the log is empty, a start could not tell
// that an older one is out of date.
func (s *snapshotStore) removeOlder() {
	s.finishing.Lock()
	defer s.finishing.Unlock()
	if newest, _ := s.current(); newest != nil {
		s.removeAllBut(map[string]bool{newest.path: true})
	}
}

func (s *snapshotStore) removeAllBut(keep map[string]bool) {
	stored, _ := listSnapshots(s.dir) // a failure only wastes space until the next snapshot
	for _, dir := range stored {
		if !keep[dir.path] {
			path := filepath.Join(dir.path, snapshotStateName)
			state := diskpace.Hold(path)
			_ = os.Remove(path)        // unlike RemoveAll, it needs no descriptor
			_ = os.RemoveAll(dir.path) // a failure only wastes space
			s.space.deleteLater(func() { diskpace.Free(state, s.space.deletions.hurried) })
		}
	}
}

// adopt makes written the newest snapshot, unless a leader's has overtaken it. It returns the paths
// to keep: that of written, and that of the newest one so far, if it is intact.
func (s *snapshotStore) adopt(written *knownSnapshot) (keep map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keep = map[string]bool{written.path: true}
	if s.newest != nil && s.damage == nil {
		keep[s.newest.path] = true
	}
	if s.newest == nil || written.meta.Index >= s.newest.meta.Index {
		s.newest = written
		s.damage, s.skipped = nil, nil
	}
	return keep
}
