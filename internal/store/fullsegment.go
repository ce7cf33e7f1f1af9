package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
)

// segmentList is the library's list of segments. Where a fall has left the last one full, and the list does not say so, the
// library would go on with it and refuse every write for ever.
type segmentList struct {
	metadb.BoltMetaDB
	files types.SegmentFiler
	dir   string
	acked *ackedMark
	fail  func(error) error // logFiles.fail
	full  *spaceWait

	stored atomic.Pointer[types.PersistentState] // the list as it was last loaded or committed
	known  knownValues
}

// Load is part of types.MetaStore.
func (l *segmentList) Load(dir string) (types.PersistentState, error) {
	list, err := l.loadChecked(dir)
	if err != nil {
		return list, fmt.Errorf("%s: %w", walMetaName, err)
	}
	if err := l.trackValues(); err != nil {
		return list, err
	}
	if len(list.Segments) > 0 {
		err = l.replaceFull(&list)
	}
	l.stored.Store(&list)
	return list, err
}

// loadChecked keeps a damaged file from bbolt, which would crash on it. A missing file is created.
func (l *segmentList) loadChecked(dir string) (types.PersistentState, error) {
	content, err := os.ReadFile(filepath.Join(dir, walMetaName))
	if errors.Is(err, fs.ErrNotExist) {
		return l.BoltMetaDB.Load(dir)
	}
	if err != nil {
		return types.PersistentState{}, err
	}
	if err := checkBolt(content); err != nil {
		return types.PersistentState{}, fmt.Errorf("%w: %w", errSpoilt, err)
	}
	return l.BoltMetaDB.Load(dir)
}

// replaceFull copies the entries of a last segment that is full into one that has room. To close the full one would be less
// work, but the fall may have spoilt the index at its end, and the library does not say whether it has.
//
// A log that lacks acknowledged entries gets no new segment, which would hide the older ones from a recovery.
func (l *segmentList) replaceFull(list *types.PersistentState) error {
	last := &list.Segments[len(list.Segments)-1]
	if !last.SealTime.IsZero() {
		return nil
	}
	old, err := l.files.RecoverTail(*last)
	if errors.Is(err, fs.ErrNotExist) { // the library makes it
		return l.acked.check(last.BaseIndex - 1)
	} else if err != nil {
		return err
	}
	defer old.Close()
	full, end, err := old.Sealed()
	if err != nil || !full {
		return err
	}
	if err := l.acked.check(max(old.LastIndex(), last.BaseIndex-1)); err != nil {
		return err
	}
	next := *last
	next.ID, next.BaseIndex = list.NextSegmentID, last.MinIndex
	next.SizeLimit = max(last.SizeLimit, uint32(end+end/4)) // an index takes 4 bytes an entry, and each entry more than 40
	_ = l.files.Delete(next.BaseIndex, next.ID)             // what a fall has left of such a copy, if anything
	room, err := l.files.Create(next)
	if err != nil {
		return err
	}
	if err := errors.Join(copyEntries(room, old, next.BaseIndex), room.Close()); err != nil {
		return err
	}
	*last = next
	list.NextSegmentID++
	return l.CommitState(*list)
}

// copyBytes are written with one fsync.
const copyBytes = 4 << 20

func copyEntries(to, from types.SegmentWriter, first uint64) error {
	var batch []types.LogEntry
	size := 0
	for i := first; i <= from.LastIndex(); i++ {
		entry, err := from.GetLog(i)
		if err != nil {
			return err
		}
		batch = append(batch, types.LogEntry{Index: i, Data: bytes.Clone(entry.Bs)})
		size += len(entry.Bs)
		entry.Close()
		if size < copyBytes && i < from.LastIndex() {
			continue
		}
		if err := to.Append(batch); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return nil
}
