package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// Integrity finds damage in the log and the newest snapshot of a running node, and removes it once
// the node has written a new snapshot; see "Damage" in DESIGN.md. It is safe for concurrent use.
type Integrity struct {
	log       *diskWatch
	segments  *segmentList
	snapshots *snapshotStore
	options   Options

	found atomic.Uint64
	// firstSound is 0 while the log is intact. Otherwise, all segments with a lower ID must go.
	firstSound atomic.Uint64
	// beyondRepair is set while Verify misses the identity or the votes.
	beyondRepair atomic.Bool
}

// Integrity returns nil for a state in memory.
func (s *State) Integrity() *Integrity {
	watch, onDisk := s.Stable.(*diskWatch)
	if !onDisk {
		return nil
	}
	return watch.integrity
}

// Found returns how often damage has been found since the log was opened.
func (g *Integrity) Found() uint64 { return g.found.Load() }

// Damaged reports whether damage has been found that is not yet repaired.
func (g *Integrity) Damaged() bool {
	return g.SnapshotDamaged() || g.firstSound.Load() != 0 || g.beyondRepair.Load()
}

// SnapshotDamaged reports whether the newest snapshot is damaged. Writing another one repairs that.
func (g *Integrity) SnapshotDamaged() bool { return g.snapshots.damaged() }

func (g *Integrity) report(damage error) {
	g.found.Add(1)
	if g.options.Damaged != nil {
		g.options.Damaged(damage)
	}
}

func (g *Integrity) applied() uint64 {
	if g.options.Applied == nil {
		return 0
	}
	return g.options.Applied()
}

// condemnLog marks all present segments for removal.
func (g *Integrity) condemnLog(damage error) {
	first := g.firstSound.CompareAndSwap(0, g.segments.stored.Load().NextSegmentID)
	if first {
		g.report(damage)
	}
}

var errBeyondRepair = errors.New(identityName + " or " + walMetaName + " is missing, which cannot be repaired: " +
	"replace this member, or recover a standalone node")

// Verify reads the newest snapshot and the log, and reports new damage to Options.Damaged.
func (g *Integrity) Verify() {
	lost := !g.Repairable()
	known := g.beyondRepair.Swap(lost)
	if lost && !known {
		g.report(errBeyondRepair)
	}
	if lost { // a condemned log needs a new segment, whose directory may be gone
		return
	}
	_, _ = g.snapshots.verifyNewest() // it reports what it finds

	unlock := g.log.lockWrites()
	list := g.segments.stored.Load()
	last, err := g.log.LastIndex()
	unlock()
	if err != nil { // the log is closed
		return
	}
	for _, info := range list.Segments {
		path := filepath.Join(g.segments.dir, segment.FileName(info))
		err := verifySegmentFile(path, info, last)
		// raft-wal stores a new list before it deletes a segment.
		if err != nil && !outOfDescriptors(err) && g.segments.stored.Load() == list && g.Repairable() {
			g.condemnLog(fmt.Errorf("log segment %s: %w", path, err))
		}
	}
}

// DropCache makes the next Verify read from the disk instead of the page cache, on Linux.
func (g *Integrity) DropCache() {
	for _, path := range withSuffix(g.segments.dir, ".wal") {
		dropCache(path)
	}
	if snapshot, _ := g.snapshots.current(); snapshot != nil {
		dropCache(filepath.Join(snapshot.path, snapshotMetaName))
		dropCache(filepath.Join(snapshot.path, snapshotStateName))
	}
}

// Repairable reports whether the identity and the votes still exist. No snapshot can replace those.
func (g *Integrity) Repairable() bool { return g.Recoverable() && exists(g.segments.dir, walMetaName) }

// Recoverable reports whether the identity still exists, without which no recovery reads a snapshot.
func (g *Integrity) Recoverable() bool { return exists(filepath.Dir(g.segments.dir), identityName) }

// RepairLog removes the segments of a damaged log, if the newest snapshot is intact and covers all
// their entries. Otherwise the log stays damaged, and needs a later snapshot. Calls must not overlap.
func (g *Integrity) RepairLog() error {
	if g.firstSound.Load() == 0 {
		return nil
	}
	snapshot, err := g.snapshots.verifyNewest()
	if snapshot == nil {
		return err
	}
	covered := min(snapshot.meta.Index, g.applied()) // a snapshot is stored before it is restored

	defer g.log.lockWrites()()
	first, firstErr := g.log.FirstIndex()
	last, lastErr := g.log.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err
	}
	end := g.lastCondemned(last)
	if end > covered {
		return nil
	}
	if end > 0 {
		if err := g.log.deleteRange(first, end); err != nil {
			return err
		}
	}
	g.firstSound.Store(0)
	return nil
}

// lastCondemned returns the last entry of the segments that must go, or 0. The log ends at last.
func (g *Integrity) lastCondemned(last uint64) (end uint64) {
	for _, info := range g.segments.stored.Load().Segments {
		if info.ID >= g.firstSound.Load() {
			break
		}
		end = info.MaxIndex
		if info.SealTime.IsZero() {
			end = last
		}
	}
	return end
}

var errSnapshotMissing = errors.New("its log is empty, and the snapshot that has replaced it is missing or damaged")

// checkEmptyLog rejects a start that would forget entries which only a lost snapshot had. Raft
// notices that loss only as a gap before the log's first entry.
func (g *Integrity) checkEmptyLog() error {
	last, err := g.log.LastIndex()
	if err != nil || last != 0 {
		return err
	}
	snapshot, _ := g.snapshots.current()
	hadEntries := g.segments.stored.Load().Segments[0].BaseIndex > 1
	if g.SnapshotDamaged() || (snapshot == nil && hadEntries) {
		return errSnapshotMissing
	}
	return nil
}

// sealingFiler ends a condemned segment after its next write. Under load, no snapshot would ever
// cover a segment that keeps growing.
type sealingFiler struct {
	types.SegmentFiler
	firstSound *atomic.Uint64
}

// Create implements types.SegmentFiler.
func (f sealingFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.Create(info)
	return sealingWriter{w, info.ID, f.firstSound}, err
}

// RecoverTail implements types.SegmentFiler.
func (f sealingFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.RecoverTail(info)
	return sealingWriter{w, info.ID, f.firstSound}, err
}

type sealingWriter struct {
	types.SegmentWriter
	id         uint64
	firstSound *atomic.Uint64
}

// Append implements types.SegmentWriter. raft-wal starts a new segment when it finds this one sealed.
func (w sealingWriter) Append(entries []types.LogEntry) error {
	err := w.SegmentWriter.Append(entries)
	if err == nil && w.id < w.firstSound.Load() {
		_, err = w.ForceSeal()
	}
	return err
}
