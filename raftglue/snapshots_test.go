package raftglue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// compactAll has every member take a snapshot and forget nearly all of its log.
func (w *world) compactAll() {
	w.t.Helper()
	for _, p := range w.procs {
		if p == nil {
			continue
		}
		c := p.consensus.Load()
		rc := c.raft.ReloadableConfig()
		rc.TrailingLogs = 1
		w.within(5*time.Second, "a snapshot", func() bool {
			err := errors.Join(c.raft.ReloadConfig(rc), c.raft.Snapshot().Error())
			return err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot)
		})
	}
}

// sendSnapshot has a member lag until it is sent a snapshot, as sent says then. What was on the way to it when it was cut off may spare
// it the first one.
func (w *world) sendSnapshot(slot int, sent func() bool) {
	w.t.Helper()
	for range 10 {
		w.isolate(slot)
		for range 10 {
			w.mustCommit(time.Second)
		}
		w.compactAll()
		w.net.HealAll()
		w.within(time.Minute, "it has caught up", func() bool { return sent() || len(w.procs[slot].reg.all()) == len(w.acked) })
		if sent() {
			return
		}
	}
	w.t.Fatalf("no snapshot was sent\n%s", w.describe())
}

// A member falls when it has been sent a snapshot and its log still ends before it.
func TestAFallWhileASnapshotIsInstalled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		slot := (w.led().slotNow() + 1) % 3
		w.kill(slot)
		for range 10 {
			w.mustCommit(time.Second)
		}
		w.compactAll()
		leader := w.led().slotNow()
		// What is on disk when the snapshot is there, and the log has not been cut yet.
		own := filepath.Join(dir, fmt.Sprint(slot), "snapshots")
		os.RemoveAll(own)
		copyDir(t, filepath.Join(dir, fmt.Sprint(leader), "snapshots"), own)
		w.kill(leader)
		p := w.start(slot)
		w.mustCommit(2 * time.Second)
		w.within(5*time.Second, "it has all", func() bool {
			if err := p.failure.Load(); err != nil {
				t.Fatal(*err)
			}
			return len(p.reg.all()) == len(w.acked)
		})
		w.start(leader)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.check()
	})
}
