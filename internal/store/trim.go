package store

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// CommitState implements types.MetaStore. It frees the unused space of sealed segments before raft-wal allocates the next one.
func (l *segmentList) CommitState(list types.PersistentState) error {
	err := l.full.write(func() error { return l.storeList(list) })
	if err != nil {
		return l.fail(fmt.Errorf("updating %s: %w", walMetaName, err))
	}
	l.stored.Store(&list)
	l.trimSealed(list)
	return nil
}

// tidy deletes the segments that the list omits, and trims the sealed ones. It must run after the log has been verified, and
// before it is written to.
func (l *segmentList) tidy(log hclog.Logger) error {
	list, err := l.BoltMetaDB.Load(l.dir)
	if err != nil {
		return err
	}
	unlisted, err := l.files.List()
	if err != nil {
		return fmt.Errorf("listing the log's segments: %w", err)
	}
	for _, info := range list.Segments {
		delete(unlisted, info.ID)
	}
	for id, baseIndex := range unlisted {
		if err := l.files.Delete(baseIndex, id); err != nil {
			log.Error("failed to delete old segment", "baseIndex", baseIndex, "id", id, "err", err)
		}
	}
	l.trimSealed(list)
	return nil
}

// trimSealed cuts the preallocated space off sealed segments. raft-wal seals a segment, however empty, whenever a new leader
// overwrites the end of the log. A failure only wastes space, and the next commit retries.
func (l *segmentList) trimSealed(list types.PersistentState) {
	for _, info := range list.Segments {
		if info.SealTime.IsZero() || info.IndexStart == 0 {
			continue
		}
		path := filepath.Join(l.dir, segment.FileName(info))
		size := maxSealedBytes(info)
		if file, err := os.Stat(path); err == nil && file.Size() > size {
			_ = os.Truncate(path, size)
		}
	}
}

// maxSealedBytes is an upper bound on the used part of a sealed segment: its entries, their index and a commit frame.
// It does not depend on MaxIndex, because the index also lists the entries that were overwritten.
func maxSealedBytes(info types.SegmentInfo) int64 {
	const (
		minEntryBytes      = 16 // a frame header and padded data
		indexBytesPerEntry = 4
		trailerBytes       = 16 // padding and the commit frame
	)
	entries := info.IndexStart / minEntryBytes
	return int64(info.IndexStart + entries*indexBytesPerEntry + trailerBytes)
}
