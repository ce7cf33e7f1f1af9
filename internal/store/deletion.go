package store

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/types"
)

// deletionWarning is how long a deletion may take before Options.Slow is called. Freeing 10 GB in steps takes about half of that.
const deletionWarning = time.Minute

// deletions is the queue of files whose space is being freed. The zero value is ready for use.
type deletions struct {
	slow func() // Options.Slow

	last     atomic.Value // a chan struct{} that the latest deletion closes
	hurrying atomic.Int32 // calls of hurry that have not ended
}

// add runs deletion in the background, after the earlier ones.
func (d *deletions) add(deletion func()) {
	done := make(chan struct{})
	previous, queued := d.last.Swap(done).(chan struct{})
	go func() { // ends by itself, and diskWatch.close waits for it
		defer close(done)
		if queued {
			<-previous
		}
		if d.slow != nil {
			defer time.AfterFunc(deletionWarning, d.slow).Stop()
		}
		deletion()
	}()
}

// wait hurries the deletions that are queued, and returns when they have ended.
func (d *deletions) wait() {
	end := d.hurry()
	defer end()
	if last, queued := d.last.Load().(chan struct{}); queued {
		<-last
	}
}

// hurry makes all deletions skip their pauses until end is called.
func (d *deletions) hurry() (end func()) {
	d.hurrying.Add(1)
	return func() { d.hurrying.Add(-1) }
}

func (d *deletions) hurried() bool { return d.hurrying.Load() > 0 }

// deferringFiler keeps raft-wal from deleting segments itself.
type deferringFiler struct {
	types.SegmentFiler
	space *space
	log   hclog.Logger
}

// Delete implements types.SegmentFiler. raft-wal calls it while no entry can be appended. The list already omits the segment, so
// tidy deletes whatever a crash leaves.
func (f deferringFiler) Delete(baseIndex, id uint64) error {
	f.space.deleteLater(func() {
		if err := f.SegmentFiler.Delete(baseIndex, id); err != nil {
			f.log.Error("failed to delete old segment", "baseIndex", baseIndex, "id", id, "err", err)
		}
	})
	return nil
}

// List implements types.SegmentFiler. It hides the segment files from wal.Open, which would delete those that its list omits. If that
// list is damaged, a recovery needs them.
func (deferringFiler) List() (map[uint64]uint64, error) { return nil, nil }
