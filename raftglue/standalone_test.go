package raftglue

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft-wal/types"
)

// startStandalone starts the world's only node, and waits until it leads.
func (w *world) startStandalone(dir string, disk types.VFS) *process {
	w.t.Helper()
	cfg, host, reg := w.config(0, w.members[0])
	cfg.DataDir, cfg.files = dir, disk
	n, err := StartStandalone(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	w.procs[0] = &process{n, reg, host}
	w.within(standaloneElection/2, "it leads without an election timeout", w.allReady)
	return w.procs[0]
}

func TestStandaloneRecoversSnapshotAndLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stopAll()
		for range 3 {
			p := w.startStandalone(dir, newFaultyDisk())
			w.mustCommit(time.Second)
			w.compactAll()
			w.mustCommit(time.Second)
			w.check()
			if p.port != nil || !p.HeardMajority() {
				t.Error("a standalone node needs peers")
			}
			w.kill(0)
		}
	})
}

func TestStandaloneWaitsOutASlowDiskButNotABrokenOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w, disk := newWorld(t, 1), newFaultyDisk()
		defer w.stopAll()
		var log lockedLog
		w.edit = func(_ int, c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }
		p := w.startStandalone(dir, disk)
		disk.breakWith(func() error { wait(time.Minute); return nil })
		if err := p.propose("slow", 30*time.Second); !errors.Is(err, errUnknown) {
			t.Errorf("before the fsync: %v, want no outcome", err)
		}
		if ok, why := p.Ready(); ok || !strings.Contains(why, "data directory") {
			t.Errorf("ready %v, %q", ok, why)
		}
		w.within(time.Minute, "it has committed", func() bool { return w.allReady() && slices.Contains(p.reg.all(), "slow") })
		disk.breakWith(func() error { return syscall.EIO })
		p.Propose([]byte("lost"), func() {})
		if err := <-p.Failed(); !errors.Is(err, syscall.EIO) {
			t.Errorf("failed with %v", err)
		}
		synctest.Wait()
		if strings.Contains(log.String(), "quorum") {
			t.Errorf("a standalone node blames a quorum:\n%s", log.String())
		}
	})
}
