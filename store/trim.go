package store

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// CommitState implements types.MetaStore. It frees the unused space of sealed segments before raft-wal allocates the next one.
func (l *segmentList) CommitState(list types.PersistentState) error {
	if err := l.BoltMetaDB.CommitState(list); err != nil {
		return err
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
