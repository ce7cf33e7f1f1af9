package store

import (
	"sync/atomic"
	"time"

	wal "github.com/hashicorp/raft-wal"
)

// headroomSegments must fit beside pending deletions: a new one, and those that may fill during the next snapshot.
const headroomSegments = 3

// deletionWarning is how long a deletion may take before Options.Slow is called. Freeing 10 GB in steps takes about half of that.
const deletionWarning = time.Minute

// deletions is the queue of files whose space is being freed. The zero value is ready for use.
type deletions struct {
	last    atomic.Value // a chan struct{} that the latest deletion closes
	waiters atomic.Int32
}

// wait hurries the deletions that are queued, and returns when they have ended.
func (d *deletions) wait() {
	d.waiters.Add(1)
	defer d.waiters.Add(-1)
	if last, queued := d.last.Load().(chan struct{}); queued {
		<-last
	}
}

func (d *deletions) awaited() bool { return d.waiters.Load() > 0 }

// deleteLater runs deletion in the background, after the earlier ones. It waits only if space is short.
func (g *Integrity) deleteLater(deletion func()) {
	done := make(chan struct{})
	previous, queued := g.deletions.last.Swap(done).(chan struct{})
	go func() { // ends by itself, and diskWatch.close waits for it
		defer close(done)
		if queued {
			<-previous
		}
		if slow := g.options.Slow; slow != nil {
			defer time.AfterFunc(deletionWarning, slow).Stop()
		}
		deletion()
	}()
	g.awaitRoom()
}

// awaitRoom waits for the deletions unless there is room to spare. Otherwise the log could take the room of the next snapshot, or
// that of a start after a crash, which may allocate a segment before it deletes any.
func (g *Integrity) awaitRoom() {
	free, inodes, _ := g.freeSpace(g.dir.Path) // a failure counts as no room
	opening := g.snapshots == nil
	if opening || inodes < spareInodes || free < headroomSegments*int64(wal.DefaultSegmentSize)+g.snapshotEstimate() {
		g.deletions.wait()
	}
}

// Delete implements types.SegmentFiler. raft-wal calls it while no entry can be appended. The list already omits the segment, so
// tidy deletes whatever a crash leaves.
func (f sealingFiler) Delete(baseIndex, id uint64) error {
	f.integrity.deleteLater(func() {
		if err := f.SegmentFiler.Delete(baseIndex, id); err != nil {
			f.integrity.options.Log.Error("failed to delete old segment", "baseIndex", baseIndex, "id", id, "err", err)
		}
	})
	return nil
}
