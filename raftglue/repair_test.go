package raftglue

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// fileDamage harms the files of a data directory that match a pattern.
type fileDamage struct {
	name, pattern string
	harm          func(path string) error
}

var fileDamages = []fileDamage{
	{"state flipped", "snapshots/*/state.bin", flipAfter("record ")},
	{"index flipped", "snapshots/*/meta.json", flipAfter(`"Index":`)},
	{"voter flipped", "snapshots/*/meta.json", flipAfter(`"Suffrage":`)},
	{"snapshots missing", "snapshots", os.RemoveAll},
	{"entry flipped", "wal/*.wal", flipAfter("record ")},
	{"segment cut", "wal/*.wal", func(path string) error { return os.Truncate(path, 100) }},
	{"segment missing", "wal/*.wal", os.Remove},
}

// flipAfter flips a bit of the byte that follows the last occurrence of text.
func flipAfter(text string) func(path string) error {
	return func(path string) error {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		at := bytes.LastIndex(content, []byte(text))
		if at < 0 {
			return nil
		}
		content[at+len(text)] ^= 1
		return os.WriteFile(path, content, 0o600)
	}
}

func (w *world) damage(p *process, d fileDamage) {
	w.t.Helper()
	wait(testElection) // the files are at rest, and the next snapshot gets another name
	paths, err := filepath.Glob(filepath.Join(p.cfg.DataDir, d.pattern))
	if err != nil || len(paths) == 0 {
		w.t.Fatalf("no file matches %s: %v", d.pattern, err)
	}
	for _, path := range paths {
		if err := d.harm(path); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w *world) awaitRepair(p *process) {
	w.t.Helper()
	w.within(3*scrubPause, "the damage is found and repaired", func() bool {
		found, pending := p.DiskDamage()
		return found > 0 && !pending
	})
}

// commitAndCompact leaves each running member with a snapshot, and with nothing in its log's cache.
func (w *world) commitAndCompact() {
	for range 5 {
		w.mustCommit(5 * time.Second)
	}
	wait(testElection)
	w.compactAll()
}

// restartAndCompare restarts all members, and checks that each has every acknowledged record.
func (w *world) restartAndCompare() {
	w.t.Helper()
	w.stopAll()
	w.startAll()
	w.mustCommit(10 * time.Second)
	for _, p := range w.procs {
		w.within(time.Minute, "it has all records", func() bool { return len(p.reg.all()) >= len(w.acked) })
	}
	w.within(time.Minute, "all ready", w.allReady)
	w.check()
}

func withEachDamage(t *testing.T, damages []fileDamage, test func(*world, fileDamage)) {
	for _, d := range damages {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				w := durableWorld(t, dir)
				defer w.stopAll()
				w.serve()
				test(w, d)
				w.restartAndCompare()
			})
		})
	}
}

func TestIdleMembersRepairTheirFiles(t *testing.T) {
	t.Parallel()
	withEachDamage(t, fileDamages, func(w *world, d fileDamage) {
		w.commitAndCompact()
		w.mustCommit(time.Second)
		for _, p := range w.procs {
			w.damage(p, d)
		}
		for _, p := range w.procs {
			w.awaitRepair(p)
		}
	})
}

func TestMembersWithoutTheirVotesServeAndSaveTheirState(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"wal", "wal/*", "wal/wal-meta.db"} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			defer w.stopAll()
			w.serve()
			w.mustCommit(time.Second)
			for _, p := range w.procs {
				w.damage(p, fileDamage{pattern: pattern, harm: os.RemoveAll})
			}
			wait(3 * scrubPause)
			w.mustCommit(time.Second)
			committed := w.led().appliedIndex()
			w.mustCommit(time.Second)
			wait(savePeriod)
			for _, p := range w.procs {
				found, pending := p.DiskDamage()
				saved := p.Status().SnapshotIndex
				if found != 1 || !pending || saved < committed {
					t.Errorf("without %s: found %d, pending %v, saved %d of %d entries", pattern, found, pending, saved, committed)
				}
			}
		})
	}
}

func TestANewMemberJoinsDamagedOnes(t *testing.T) {
	t.Parallel()
	withEachDamage(t, fileDamages, func(w *world, d fileDamage) {
		w.commitAndCompact()
		leader := w.led()
		follower, replaced := w.procs[(leader.slotNow()+1)%3], (leader.slotNow()+2)%3
		w.kill(replaced)
		w.damage(leader, d)
		w.damage(follower, d)
		if err := os.RemoveAll(filepath.Join(filepath.Dir(leader.cfg.DataDir), fmt.Sprint(replaced))); err != nil {
			w.t.Fatal(err)
		}
		w.start(replaced)
		w.within(time.Minute, "the new member is ready", w.allReady)
		w.awaitRepair(leader)
		w.awaitRepair(follower)
		w.mustCommit(time.Second)
		w.check()
	})
}

// The damaged member is the only one with all entries, and can commit nothing until another has them.
func TestAQuorumThatNeedsDamagedFiles(t *testing.T) {
	t.Parallel()
	test := func(applies bool) func(*world, fileDamage) {
		return func(w *world, d fileDamage) {
			leader := w.led().slotNow()
			behind, damaged := (leader+1)%3, (leader+2)%3
			w.kill(behind)
			w.commitAndCompact()
			w.kill(damaged) // until a restart, raft-wal still reads compacted entries of its last segment
			if applies {
				w.start(damaged)
				w.commitAndCompact()
				w.kill(leader)
			} else {
				w.kill(leader)
				w.start(damaged)
			}
			w.damage(w.procs[damaged], d)
			w.start(behind)
			w.mustCommit(time.Minute)
			w.awaitRepair(w.procs[damaged])
			w.check()
		}
	}
	for name, applies := range map[string]bool{"running": true, "nothing applied since its start": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withEachDamage(t, fileDamages, test(applies))
		})
	}
}

func TestALeaderSendsASnapshotInPlaceOfADamagedEntry(t *testing.T) {
	t.Parallel()
	withEachDamage(t, []fileDamage{{"entry flipped", "wal/*.wal", flipAfter("record ")}}, func(w *world, d fileDamage) {
		behind := (w.led().slotNow() + 1) % 3
		w.kill(behind)
		w.commitAndCompact()
		leader := w.led()
		w.damage(leader, d)
		p := w.start(behind)
		w.within(time.Minute, "it has caught up", func() bool { return len(p.reg.all()) >= len(w.acked) })
		w.awaitRepair(leader)
	})
}

func TestARepairNeedsNoFurtherRecord(t *testing.T) {
	t.Parallel()
	withEachDamage(t, []fileDamage{{"after a restart", "snapshots", os.RemoveAll}}, func(w *world, d fileDamage) {
		w.commitAndCompact()
		slot := (w.led().slotNow() + 1) % 3
		w.kill(slot)
		p := w.start(slot)
		w.within(time.Minute, "all ready", w.allReady)
		w.damage(p, d)
		w.awaitRepair(p)
	})
	withEachDamage(t, []fileDamage{{"after a barrier", "wal/*.wal", os.Remove}}, func(w *world, d fileDamage) {
		w.commitAndCompact()
		leader := w.led()
		if err := leader.consensus.Load().raft.Barrier(time.Second).Error(); err != nil {
			w.t.Fatal(err)
		}
		w.damage(leader, d)
		w.awaitRepair(leader)
	})
}
