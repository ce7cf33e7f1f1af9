package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// Integrity finds damage in the files that a running node needs for its next start, and replaces
// them from memory; see "Damage" in DESIGN.md. It is safe for concurrent use.
type Integrity struct {
	dir       *Dir
	log       *diskWatch
	segments  *segmentList
	snapshots *snapshotStore
	space     *space
	budget    *repairBudget
	options   Options

	found atomic.Uint64
	// firstSound is 0 while the log is intact. Otherwise, all segments with a lower ID must go.
	firstSound atomic.Uint64
	// filesLost is set while a startFile awaits RepairFiles.
	filesLost atomic.Bool
	// beyondRepair is set while the last check has found ErrBeyondRepair.
	beyondRepair atomic.Bool
	// distrusted is set while the last check could not confirm the directory and its votes as the node's own.
	distrusted atomic.Bool

	missedEntry atomic.Uint64 // see TakeMissed
	bytesRead   atomic.Int64  // see BytesRead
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
	return g.SnapshotDamaged() || g.LogDamaged() || g.filesLost.Load() || g.beyondRepair.Load()
}

// LogDamaged reports whether the log awaits RepairLog. It costs one atomic load.
func (g *Integrity) LogDamaged() bool { return g.firstSound.Load() != 0 }

// TakeMissed reports whether, since the last call, a read has failed for which only a new snapshot
// can make up. On a leader, that means that a member is waiting.
func (g *Integrity) TakeMissed() bool {
	entry := g.missedEntry.Swap(0)
	opened := g.snapshots.missed.Swap(false)
	snapshot, damage := g.snapshots.current()
	if snapshot == nil || damage != nil {
		return opened || entry != 0
	}
	return entry > snapshot.meta.Index
}

// BytesRead returns how many bytes of segments and snapshots Verify and RepairFiles have read in all.
// A segment is read whole, including its compacted entries.
func (g *Integrity) BytesRead() int64 { return g.bytesRead.Load() }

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

// Verify reads all that a start needs, and reports new damage to Options.Damaged.
func (g *Integrity) Verify() {
	if _, err := g.log.LastIndex(); err != nil { // the log is closed
		return
	}
	_, _ = g.verifyStartFiles() // it reports what it finds
	distrusted := g.distrusted.Load()
	if distrusted && !g.Recoverable() {
		return
	}
	if snapshot, damage := g.snapshots.current(); snapshot != nil && damage == nil {
		g.bytesRead.Add(snapshot.meta.Size)
	}
	_, _ = g.snapshots.verifyNewest() // it reports what it finds
	if !distrusted {
		g.condemnIfDamaged(allSegments)
	}
}

// VerifyPresence is Verify for files of the log and the snapshot that are missing or empty. If there
// are none, it reads no file and waits for no write.
func (g *Integrity) VerifyPresence() {
	segmentLost := func(info types.SegmentInfo) bool { return missingOrEmpty(g.segments.dir, segment.FileName(info)) }
	logLost := missingOrEmpty(g.segments.dir, walMetaName) || slices.ContainsFunc(g.segments.stored.Load().Segments, segmentLost)
	snapshot, _ := g.snapshots.current()
	snapshotLost := snapshot != nil && (missingOrEmpty(snapshot.path, snapshotMetaName) || missingOrEmpty(snapshot.path, snapshotStateName))
	if !logLost && !snapshotLost {
		return
	}
	_, _ = g.verifyStartFiles() // first, so that no repair starts in a copy
	if snapshotLost {
		_, _ = g.snapshots.verifyNewest() // it reports what it finds
	}
	g.condemnIfDamaged(segmentLost)
}

func missingOrEmpty(dir, name string) bool {
	info, err := os.Stat(filepath.Join(dir, name))
	return err != nil || info.Size() == 0
}

func (g *Integrity) condemnIfDamaged(wanted func(types.SegmentInfo) bool) {
	err := g.verifySegments(wanted)
	if err != nil && !outOfDescriptors(err) && g.Repairable() {
		g.condemnLog(err)
	}
}

func allSegments(types.SegmentInfo) bool { return true }

func unsealed(info types.SegmentInfo) bool { return info.SealTime.IsZero() }

// verifySegments returns the first damage in the wanted segments.
func (g *Integrity) verifySegments(wanted func(types.SegmentInfo) bool) error {
	unlock := g.log.lockWrites()
	last, err := g.log.settledLastIndex()
	list := g.segments.stored.Load()
	unlock()
	if errors.Is(err, wal.ErrClosed) {
		return nil
	}
	for _, info := range list.Segments {
		if !wanted(info) {
			continue
		}
		path := filepath.Join(g.segments.dir, segment.FileName(info))
		err := verifySegmentFile(path, info, last, &g.bytesRead)
		// raft-wal stores a new list before it deletes a segment.
		if err != nil && g.segments.stored.Load() == list {
			return fmt.Errorf("log segment %s: %w", path, err)
		}
	}
	return nil
}

// DropCache makes the next Verify read from the disk instead of the page cache, on Linux.
func (g *Integrity) DropCache() {
	for _, path := range []string{g.dir.identityFile.path(), g.dir.peersFile.path(), g.dir.singleFile.path()} {
		dropCache(path)
	}
	for _, path := range withSuffix(g.segments.dir, ".wal") {
		dropCache(path)
	}
	if snapshot, _ := g.snapshots.current(); snapshot != nil {
		dropCache(filepath.Join(snapshot.path, snapshotMetaName))
		dropCache(filepath.Join(snapshot.path, snapshotStateName))
	}
}

// Repairable reports whether the log may be repaired: the directory still has this node's
// wal-meta.db, and the last check has found it intact, and no sign of a copy.
func (g *Integrity) Repairable() bool { return !g.distrusted.Load() && g.hasOwnVotes() }

// Recoverable reports whether a new snapshot would serve `ticketingd recover`: the directory is still
// this node's, and has identity.json.
func (g *Integrity) Recoverable() bool {
	return g.verifyDir() == nil && g.hasIdentity() && g.dir.checkNotCopy() == nil
}

// Compactable reports whether a compaction would write neither into a replaced directory nor to a
// damaged wal-meta.db, on which bbolt crashes. bbolt can still write to one that was deleted.
func (g *Integrity) Compactable() bool {
	if g.verifyDir() != nil {
		return false
	}
	err := g.segments.verifyValues()
	return err == nil || errors.Is(err, fs.ErrNotExist) || outOfDescriptors(err)
}

func (g *Integrity) hasOwnVotes() bool {
	return verifySameFile(g.segments.metaPath(), g.segments.known.file) == nil
}

func (g *Integrity) hasIdentity() bool { return exists(g.dir.Path, identityName) }

// Hurry makes repairs go ahead however little space is free. It is for a node that is about to stop.
func (g *Integrity) Hurry() { g.budget.hurried.Store(true) }

// TrySnapshot calls write, which takes a snapshot that the node can serve without. If space is
// short or permission is denied, it returns an error instead of calling Options.Fail. Calls must not
// overlap.
func (g *Integrity) TrySnapshot(write func() error) error {
	return g.budget.trySnapshot(write)
}

// RepairLog removes the segments of a damaged log, if the newest snapshot is intact and covers all
// their entries. Otherwise the log stays damaged, and needs a later snapshot. While there is no room
// for a new segment, the error wraps syscall.ENOSPC. Calls must not overlap.
func (g *Integrity) RepairLog() error {
	snapshot, damage := g.snapshots.current()
	if !g.LogDamaged() {
		return nil
	}
	if snapshot == nil || damage != nil {
		return damage
	}
	// A repair that has to wait must not read the snapshot at each attempt.
	unlock := g.log.lockWrites()
	_, removable, err := g.removableEnd(snapshot)
	unlock()
	if !removable {
		return err
	}
	snapshot, err = g.snapshots.verifyNewest()
	if snapshot == nil {
		return err
	}
	return g.removeCondemned(snapshot)
}

func (g *Integrity) removeCondemned(verified *knownSnapshot) error {
	unlock := g.log.lockWrites()
	defer unlock()
	end, removable, err := g.removableEnd(verified)
	if !removable {
		return err
	}
	first, err := g.log.FirstIndex()
	if err == nil && end > 0 {
		err = g.log.deleteRange(first, end)
		g.space.deletions.wait()
	}
	if err == nil {
		g.firstSound.Store(0)
	}
	return err
}

// removableEnd returns the last condemned entry, and whether the snapshot and the free space allow
// its removal. The caller has locked writes.
func (g *Integrity) removableEnd(snapshot *knownSnapshot) (end uint64, removable bool, err error) {
	last, err := g.log.settledLastIndex()
	if err != nil {
		return 0, false, err
	}
	if last == 0 { // only a write replaces the segment of an empty log
		empty := g.segments.stored.Load().Segments[0]
		return 0, exists(g.segments.dir, segment.FileName(empty)), nil
	}
	end = g.lastCondemned(last)
	if end == last {
		err = g.budget.checkSegmentRoom()
	}
	covered := min(snapshot.meta.Index, g.applied()) // a snapshot is stored before it is restored
	return end, err == nil && end <= covered, err
}

// lastCondemned returns the last entry of the segments that must go, or 0. The log ends at last.
func (g *Integrity) lastCondemned(last uint64) (end uint64) {
	for _, info := range g.segments.stored.Load().Segments {
		if info.ID >= g.firstSound.Load() {
			break
		}
		end = info.MaxIndex
		if unsealed(info) {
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

// shouldSeal reports whether a segment is condemned, and another can be created in its place.
func (g *Integrity) shouldSeal(id uint64) bool {
	return id < g.firstSound.Load() && g.Repairable() && g.budget.checkSegmentRoom() == nil
}

// sealingFiler ends a condemned segment after its next write. Under load, no snapshot would ever
// cover a segment that keeps growing.
type sealingFiler struct {
	types.SegmentFiler
	integrity *Integrity
}

// Create implements types.SegmentFiler.
func (f sealingFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.Create(info)
	return sealingWriter{w, info.ID, f.integrity}, err
}

// RecoverTail implements types.SegmentFiler.
func (f sealingFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.RecoverTail(info)
	return sealingWriter{w, info.ID, f.integrity}, err
}

type sealingWriter struct {
	types.SegmentWriter
	id        uint64
	integrity *Integrity
}

// Append implements types.SegmentWriter. raft-wal starts a new segment when it finds this one sealed.
func (w sealingWriter) Append(entries []types.LogEntry) error {
	err := w.SegmentWriter.Append(entries)
	if err == nil && w.integrity.shouldSeal(w.id) {
		_, err = w.ForceSeal()
	}
	return err
}
