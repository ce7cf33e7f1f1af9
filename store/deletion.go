package store

import (
	"os"
	"path/filepath"
	"sync/atomic"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

// headroomSegments must fit beside the pending deletions: a new one, and those that may fill during the next snapshot.
const headroomSegments = 3

// deletions frees the space of old files in the background, one at a time. The zero value is ready for use.
type deletions struct {
	last    atomic.Value // a chan struct{} that the latest deletion closes
	waiters atomic.Int32
}

// add queues a deletion. unlink returns the file that it has deleted, still open for writing, or nil.
func (d *deletions) add(unlink func() *os.File) {
	done := make(chan struct{})
	previous, queued := d.last.Swap(done).(chan struct{})
	go func() { // ends by itself, and diskWatch.close waits for it
		defer close(done)
		if queued {
			<-previous
		}
		diskpace.Free(unlink(), func() bool { return d.waiters.Load() > 0 })
	}()
}

// wait hurries the deletions that are queued, and returns when they have ended.
func (d *deletions) wait() {
	d.waiters.Add(1)
	defer d.waiters.Add(-1)
	if last, queued := d.last.Load().(chan struct{}); queued {
		<-last
	}
}

// Delete implements types.SegmentFiler. It does not wait, because raft-wal calls it while no entry can be appended. The list already
// omits the segment, so tidy deletes whatever a crash leaves.
func (f sealingFiler) Delete(baseIndex, id uint64) error {
	path := filepath.Join(f.integrity.segments.dir, segment.FileName(types.SegmentInfo{BaseIndex: baseIndex, ID: id}))
	f.integrity.deletions.add(func() *os.File {
		file, _ := os.OpenFile(path, os.O_WRONLY, 0) // if that fails, the space is freed at once
		if err := f.SegmentFiler.Delete(baseIndex, id); err != nil {
			f.integrity.options.Log.Error("failed to delete old segment", "path", path, "err", err)
		}
		return file
	})
	return nil
}

// awaitRoom waits for the deletions if space is short, so that the log cannot take the room of the next snapshot. It must precede
// the commit of a list that names a new segment, because a start after a crash allocates that one before it deletes any.
func (g *Integrity) awaitRoom() {
	opened := g.snapshots != nil
	if opened && outOfSpace(g.checkRoom(g.segments.dir, headroomSegments*int64(wal.DefaultSegmentSize)+g.snapshotEstimate())) {
		g.deletions.wait()
	}
}
