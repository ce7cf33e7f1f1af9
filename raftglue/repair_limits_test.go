package raftglue

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// standaloneLogOf runs test on a node with a snapshot, stops it, and returns what it has logged.
func standaloneLogOf(t *testing.T, test func(*world, *process)) string {
	var log bytes.Buffer
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.edit = func(_ int, c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }
		defer w.stopAll()
		p := w.startStandalone(dir, newFaultyDisk())
		w.commitAndCompact()
		test(w, p)
	})
	return log.String()
}

func TestAnIdleNodeBeyondRepairReplacesItsSnapshot(t *testing.T) {
	t.Parallel()
	standaloneLogOf(t, func(w *world, p *process) {
		for _, pattern := range []string{"raft/wal", "raft/snapshots"} {
			w.damage(p, fileDamage{pattern: pattern, harm: os.RemoveAll})
			wait(2 * scrubPause)
		}
		if found, err := os.ReadDir(filepath.Join(p.dir.Path, "snapshots")); len(found) == 0 {
			w.t.Errorf("no snapshot: %v", err)
		}
	})
}

func TestANodeBeyondRepairCompactsOnlyIfThatIsSafe(t *testing.T) {
	useRealSegments(t)
	moveAway := func(path string) error { return os.Rename(path, path+".old") }
	for _, d := range []fileDamage{
		{"votes zeroed", "raft/wal/wal-meta.db", zeroFile},
		{"votes missing", "raft/wal/wal-meta.db", os.Remove},
		{"directory moved", "raft", moveAway},
	} {
		standaloneLogOf(t, func(w *world, p *process) {
			w.damage(p, d)
			for range logBytesMax>>18 + 1 {
				w.require(p.propose(strings.Repeat("x", 1<<18), time.Second))
				p.reg.mu.Lock()
				p.reg.records = nil
				p.reg.mu.Unlock()
			}
			wait(time.Second)
			_, size := p.consensus.Load().stores.Size()
			if compacted := size < logBytesMax; compacted != (d.name == "votes missing") || p.failure.Load() != nil {
				w.t.Errorf("%s: compacted %v, failure %v", d.name, compacted, p.failure.Load())
			}
		})
	}
}

func TestAPassingReadErrorIsNotBeyondRepair(t *testing.T) {
	t.Parallel()
	log := standaloneLogOf(t, func(w *world, p *process) {
		path := filepath.Join(p.dir.Path, "wal", "wal-meta.db")
		w.require(os.Rename(path, path+".kept"), os.Symlink(path, path)) // even root cannot read a loop
		wait(2 * scrubPause)
		w.require(os.Rename(path+".kept", path))
		w.awaitRepair(p)
	})
	if strings.Contains(log, "cannot be repaired") || strings.Count(log, "directory is repaired") != 1 {
		t.Errorf("the log is\n%s", log)
	}
}

func TestAStopThatTimesOutReportsTheDamage(t *testing.T) {
	t.Parallel()
	log := standaloneLogOf(t, func(w *world, p *process) {
		busy := make(chan struct{})
		p.consensus.Load().lastRepair <- func() { <-busy }
		w.damage(p, fileDamage{pattern: "raft/acked", harm: os.Remove})
		p.integrity().Verify()
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Millisecond)
		defer cancel()
		if p.Stop(ctx) == nil {
			w.t.Error("the stop did not time out")
		}
		close(busy)
		wait(time.Second)
	})
	if !strings.Contains(log, "stopping with a damaged") {
		t.Errorf("the log is\n%s", log)
	}
}

func TestAStopWaitsForASlowCommitToRepair(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(slot int, c *Config) {
			c.DataDir = filepath.Join(dir, hostOf(slot))
			c.Election = time.Second
		}
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Minute)
		p := w.led()
		for slot := range w.procs {
			w.net.Delay(hostOf(p.slotNow()), hostOf(slot), 400*time.Millisecond)
		}
		w.appendUncommitted(p, 1)
		w.damageEntry(p, 1)
		p.integrity().Verify()
		began := time.Now()
		p.finishRepair(t.Context())
		if took := time.Since(began); took <= stopAttempts*compactEvery || p.integrity().LogDamaged() {
			t.Errorf("after %v, the log is damaged: %v", took, p.integrity().LogDamaged())
		}
	})
}
