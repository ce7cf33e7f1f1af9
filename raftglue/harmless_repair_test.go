package raftglue

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/store"
)

// tightDisk has as much free space as the test says.
type tightDisk struct {
	types.VFS
	free     atomic.Int64
	noInodes atomic.Bool
}

const ampleBytes = 1 << 30

func newTightDisk() *tightDisk {
	d := &tightDisk{VFS: diskfiles.New()}
	d.free.Store(ampleBytes)
	return d
}

func (d *tightDisk) FreeBytes() int64 { return d.free.Load() }

func (d *tightDisk) FreeInodes() int64 {
	if d.noInodes.Load() {
		return 0
	}
	return 1000
}

func (d *tightDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if int64(size) > d.free.Load() || d.noInodes.Load() {
		return nil, syscall.ENOSPC
	}
	return d.VFS.Create(dir, name, size)
}

// withStandalone runs test on a node with a snapshot and a log, and then restarts it.
func withStandalone(t *testing.T, name string, test func(*world, *process, *tightDisk)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w, disk := newWorld(t, 1), newTightDisk()
			defer w.stopAll()
			p := w.startStandalone(dir, disk)
			w.commitAndCompact()
			w.mustCommit(time.Second)
			test(w, p, disk)
			w.kill(0)
			if failure := p.failure.Load(); failure != nil {
				t.Fatalf("the node has failed: %v", *failure)
			}
			w.startStandalone(dir, disk)
			w.mustCommit(time.Second)
			w.check()
		})
	})
}

func (d fileDamage) ofStandalone() fileDamage {
	d.pattern = "raft/" + d.pattern
	return d
}

func (p *process) integrity() *store.Integrity { return p.consensus.Load().stores.Integrity() }

func TestARepairWaitsForSpace(t *testing.T) {
	useRealSegments(t)
	for _, freeMiB := range []int64{1, 46} {
		withStandalone(t, fmt.Sprint(freeMiB, " MiB"), func(w *world, p *process, disk *tightDisk) {
			disk.free.Store(freeMiB << 20)
			w.damageEntry(p, p.appliedIndex())
			snapshots := map[uint64]bool{}
			for range savePeriod / time.Second {
				wait(time.Second)
				w.mustCommit(time.Second)
				snapshots[p.Status().SnapshotIndex] = true
			}
			if _, pending := p.DiskDamage(); !pending || len(snapshots) > 2 {
				w.t.Errorf("pending %v after %d snapshots", pending, len(snapshots))
			}
			disk.free.Store(ampleBytes)
			w.awaitRepair(p)
		})
	}
}

func TestARepairWaitsForInodes(t *testing.T) {
	useSmallSegments(t)
	withStandalone(t, "none free", func(w *world, p *process, disk *tightDisk) {
		disk.noInodes.Store(true)
		w.damageEntry(p, p.appliedIndex())
		for range 3 {
			wait(scrubPause)
			w.mustCommit(time.Second)
		}
		disk.noInodes.Store(false)
		w.awaitRepair(p)
	})
}

func TestAStopFindsAndRepairsLostFiles(t *testing.T) {
	useSmallSegments(t)
	empty := func(path string) error { return os.Truncate(path, 0) }
	for _, d := range []fileDamage{
		{"segment missing", "wal/*.wal", os.Remove},
		{"segment empty", "wal/*.wal", empty},
		{"snapshots missing", "snapshots", os.RemoveAll},
		{"snapshot empty", "snapshots/*/state.bin", empty},
	} {
		withStandalone(t, d.name, func(w *world, p *process, _ *tightDisk) {
			w.damage(p, d.ofStandalone())
			w.require(p.Stop(w.t.Context()))
			if found, pending := p.DiskDamage(); found != 1 || pending {
				w.t.Errorf("found %d, pending %v", found, pending)
			}
		})
	}
}

func TestALeaderWithoutSpaceLetsNoMemberStayBehind(t *testing.T) {
	t.Parallel()
	for _, freeMiB := range []int64{1, 46} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.edit = func(slot int, c *Config) { c.DataDir, c.files = filepath.Join(dir, fmt.Sprint(slot)), newTightDisk() }
			defer w.stopAll()
			w.serve()
			leader := w.led()
			term, behind := leader.Status().Term, (leader.slotNow()+1)%3
			w.kill(behind)
			w.mustCommit(time.Second)
			w.mustCommit(time.Second)
			leader.cfg.files.(*tightDisk).free.Store(freeMiB << 20)
			w.damageEntry(leader, leader.appliedIndex())
			w.delayLinks()
			w.start(behind)
			w.awaitAllRecords()
			resigned := leader.Status().Term > term
			if leader.failure.Load() != nil || resigned != (freeMiB == 1) {
				t.Errorf("with %d MiB: resigned %v, failure %v", freeMiB, resigned, leader.failure.Load())
			}
		})
	}
}

func TestAStopFinishesARepair(t *testing.T) {
	useSmallSegments(t)
	for _, free := range []int64{ampleBytes, 1 << 10} {
		for _, d := range fileDamages {
			withStandalone(t, fmt.Sprint(d.name, "/", free), func(w *world, p *process, disk *tightDisk) {
				disk.free.Store(free)
				w.damage(p, d.ofStandalone())
				p.integrity().Verify()
				w.mustCommit(time.Second)
				w.require(p.Stop(w.t.Context()))
				if found, pending := p.DiskDamage(); found == 0 || pending {
					w.t.Errorf("found %d, pending %v", found, pending)
				}
			})
		}
	}
}

func TestAFollowersStopWaitsForTheCommitThatItsRepairNeeds(t *testing.T) {
	t.Parallel()
	withEachDamage(t, []fileDamage{{"entry flipped", "wal/*.wal", flipAfter("record ")}}, func(w *world, d fileDamage) {
		w.mustCommit(time.Second)
		p := w.procs[(w.led().slotNow()+1)%3]
		w.damage(p, d)
		w.mustCommit(time.Second)
		p.integrity().Verify()
		w.require(p.Stop(w.t.Context()))
	})
}

func TestAStopDoesNotWaitForAQuorum(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		p := w.led()
		w.isolate(p.slotNow())
		w.appendUncommitted(p, 1)
		w.damageEntry(p, 1)
		p.integrity().Verify()
		began := time.Now()
		p.finishRepair(t.Context())
		if took := time.Since(began); took > 250*time.Millisecond || !p.integrity().LogDamaged() {
			t.Errorf("after %v, the log is damaged: %v", took, p.integrity().LogDamaged())
		}
	})
}

func TestAnIdleNodeCountsTheCompactedEntriesThatItReads(t *testing.T) {
	useRealSegments(t)
	withStandalone(t, "30 MiB", func(w *world, p *process, _ *tightDisk) {
		const logMiB = 30
		for range logMiB {
			w.require(p.propose(strings.Repeat("x", 1<<20), time.Second))
		}
		p.reg.mu.Lock()
		p.reg.records = p.reg.records[:len(w.acked)]
		p.reg.mu.Unlock()
		w.commitAndCompact()
		w.within(2*scrubPause, "a check", func() bool { return p.integrity().BytesRead() >= logMiB<<20 })
		before := p.integrity().BytesRead()
		wait(time.Minute)
		if rate := float64(p.integrity().BytesRead()-before) / 60 / (1 << 20); rate < 3 || rate > 4 {
			w.t.Errorf("it reads %.1f MiB/s, want nearly 4", rate)
		}
	})
}

func zeroFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, make([]byte, info.Size()), 0o600)
}

func lossesOf(names ...string) (damages []fileDamage) {
	for _, name := range names {
		damages = append(damages, fileDamage{name + " missing", name, os.Remove}, fileDamage{name + " zeroed", name, zeroFile})
	}
	return damages
}

func TestLostSmallFilesAreWrittenAgain(t *testing.T) {
	useSmallSegments(t)
	loseAndGoOn := func(w *world, d fileDamage) {
		for _, p := range w.procs {
			w.damage(p, d)
			w.awaitRepair(p)
		}
		w.mustCommit(time.Second)
		wait(2 * scrubPause)
		if found, pending := w.led().DiskDamage(); found != 1 || pending {
			w.t.Errorf("found %d, pending %v", found, pending)
		}
	}
	withEachDamage(t, lossesOf("acked", "peers.json", "identity.json"), loseAndGoOn)
	for _, d := range lossesOf("raft/acked", "raft/identity.json", "single.json") {
		withStandalone(t, d.name, func(w *world, _ *process, _ *tightDisk) { loseAndGoOn(w, d) })
		withStandalone(t, d.name+" just before a stop", func(w *world, p *process, _ *tightDisk) { w.damage(p, d) })
	}
}

// This follows the runbook's steps for a cluster.
func TestMembersBeyondRepairRejoinOneAtATime(t *testing.T) {
	useSmallSegments(t)
	withEachDamage(t, []fileDamage{{"wal missing", "wal", os.RemoveAll}}, func(w *world, d fileDamage) {
		w.mustCommit(time.Second)
		for _, p := range w.procs {
			w.damage(p, d)
		}
		wait(2 * scrubPause)
		for slot, p := range w.procs {
			w.kill(slot)
			w.require(os.Rename(p.cfg.DataDir, p.cfg.DataDir+".old"))
			w.start(slot)
			w.within(time.Minute, "all ready", w.allReady)
		}
	})
}

// This follows the runbook's steps for a standalone node.
func TestANodeBeyondRepairSavesAllForARecovery(t *testing.T) {
	t.Parallel()
	for _, d := range append(lossesOf("wal/wal-meta.db"), fileDamage{"wal missing", "wal", os.RemoveAll}) {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			var log bytes.Buffer
			w := newWorld(t, 1)
			w.edit = func(_ int, c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }
			defer w.stopAll()
			p := w.startStandalone(dir, newFaultyDisk())
			w.commitAndCompact()
			w.damage(p, d.ofStandalone())
			for range 2 {
				wait(2 * scrubPause)
				w.mustCommit(time.Second)
			}
			w.kill(0)
			if text := log.String(); strings.Count(text, "cannot be repaired") != 1 || strings.Contains(text, "is repaired") {
				t.Errorf("%s: the log is\n%s", d.name, text)
			}
			namesDir := strings.Contains(log.String(), "the log's directory")
			if namesDir != (d.pattern == "wal") || strings.Count(log.String(), "FIRST_TOKEN=auto") != 2 {
				t.Errorf("%s: the cause or the remedy is wrong in\n%s", d.name, &log)
			}
			source, err := store.OpenSource(dir)
			w.require(err)
			found, err := source.Read(buffered{newRegister()}.RestoreSnapshot, func([]byte) error { return nil })
			w.require(err, source.Close())
			if found.Index != p.appliedIndex() {
				t.Errorf("%s: %d of %d entries are recovered", d.name, found.Index, p.appliedIndex())
			}
		})
	}
}
