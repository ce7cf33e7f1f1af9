package raftglue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// durableWorld is a world whose members have data directories.
func durableWorld(t *testing.T, dir string) *world {
	w := newWorld(t, 3)
	w.edit = func(slot int, c *Config) { c.DataDir, c.files = filepath.Join(dir, fmt.Sprint(slot)), newFaultyDisk() }
	return w
}

func TestDurableNodesGoOn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		incs := map[int]peers.Incarnation{}
		seeds := map[int]uint64{}
		for slot, p := range w.procs {
			incs[slot], seeds[slot] = p.inc, p.StintSeed()
		}
		for round := range 6 {
			for range 20 {
				w.mustCommit(2 * time.Second)
			}
			// All at once, or one.
			for slot := range w.procs {
				if round%2 == 0 || slot == round%3 {
					w.kill(slot)
				}
			}
			for slot := range w.procs {
				if w.procs[slot] == nil {
					w.start(slot)
				}
			}
			w.within(5*time.Second, "all ready again", w.allReady)
			w.mustCommit(2 * time.Second)
			w.check()
			for slot, p := range w.procs {
				if p.inc != incs[slot] {
					t.Errorf("round %d: slot %d has another incarnation", round, slot)
				}
				if p.StintSeed() < seeds[slot] || round%2 == 0 && p.StintSeed() == seeds[slot] {
					t.Errorf("round %d: slot %d: stint seed %d after %d", round, slot, p.StintSeed(), seeds[slot])
				}
				seeds[slot] = p.StintSeed()
			}
		}
		w.within(time.Second, "everybody has applied all", func() bool {
			for _, p := range w.procs {
				if len(p.reg.all()) < len(w.acked) {
					return false
				}
			}
			return true
		})
	})
}

func TestDurableSnapshotsAreGoneOnFrom(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		for range 30 {
			w.mustCommit(time.Second)
		}
		for _, p := range w.procs {
			c := p.consensus.Load()
			rc := c.raft.ReloadableConfig()
			rc.TrailingLogs = 1
			if err := errors.Join(c.raft.ReloadConfig(rc), c.raft.Snapshot().Error()); err != nil {
				t.Fatal(err)
			}
		}
		w.mustCommit(time.Second)
		w.stopAll()
		w.startAll()
		w.within(5*time.Second, "all ready again", w.allReady)
		w.mustCommit(time.Second)
		w.check()
		for slot, p := range w.procs {
			if s := p.Status(); s.SnapshotIndex == 0 {
				t.Errorf("slot %d has no snapshot", slot)
			}
		}
	})
}

func startError(t *testing.T, w *world, slot int) error {
	t.Helper()
	c, _, _ := w.config(slot, w.members[slot])
	n, err := Start(c)
	if err == nil {
		n.stopped.Do(n.shutdown)
	}
	return err
}

// TestSnapshotsThatTheLogNeeds: where the log begins behind a snapshot, the node does not start without that snapshot.
func TestSnapshotsThatTheLogNeeds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		for range 2 { // beside the newest there is an older one, behind which the log has a gap
			for range 5 {
				w.mustCommit(time.Second)
			}
			c := w.procs[1].consensus.Load()
			committed := w.led().consensus.Load().raft.AppliedIndex()
			w.within(time.Second, "slot 1 has applied the commits", func() bool { return c.raft.AppliedIndex() >= committed })
			synctest.Wait() // until its state machine has them too
			rc := c.raft.ReloadableConfig()
			rc.TrailingLogs = 1
			if err := errors.Join(c.raft.ReloadConfig(rc), c.raft.Snapshot().Error()); err != nil {
				t.Fatal(err)
			}
		}
		w.kill(1)
		own, keep := filepath.Join(dir, "1"), filepath.Join(dir, "keep")
		copyDir(t, own, keep)
		states := filepath.Join(own, "snapshots", "*", "state.bin")
		newest := func(do func(string) error) func() error {
			return func() error {
				files, err := filepath.Glob(states)
				slices.SortFunc(files, func(a, b string) int { return int(snapshotIndex(b)) - int(snapshotIndex(a)) })
				return errors.Join(err, do(files[0]))
			}
		}
		for _, c := range []struct {
			name string
			harm func() error
		}{
			{"all missing", func() error { return os.RemoveAll(filepath.Join(own, "snapshots")) }},
			{"newest missing", newest(func(f string) error { return os.RemoveAll(filepath.Dir(f)) })},
			{"newest overwritten", newest(func(f string) error { return os.WriteFile(f, []byte("spoilt"), 0o600) })},
			{"all overwritten", func() error {
				files, err := filepath.Glob(states)
				for _, f := range files {
					err = errors.Join(err, os.WriteFile(f, []byte("spoilt"), 0o600))
				}
				return err
			}},
		} {
			if err := c.harm(); err != nil {
				t.Fatal(err)
			}
			var bad *store.DirError
			if err := startError(t, w, 1); !errors.As(err, &bad) || !strings.Contains(err.Error(), "new member") {
				t.Errorf("%s: %v; want a refusal that says how to come back", c.name, err)
			}
			os.RemoveAll(own)
			copyDir(t, keep, own)
		}
		w.start(1)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.mustCommit(time.Second)
		w.check()
	})
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// snapshotIndex is the index in the name of a snapshot's folder: term-index-time.
func snapshotIndex(file string) (index uint64) {
	var term uint64
	fmt.Sscanf(filepath.Base(filepath.Dir(file)), "%d-%d-", &term, &index)
	return index
}

// refuses starts a member from a directory that has forgotten votes, and again as systemd does: nobody takes it for what it was.
func (w *world) refuses(slot int) {
	w.t.Helper()
	select {
	case err := <-w.start(slot).Failed():
		if !errors.Is(err, peers.ErrStartsFell) {
			w.t.Errorf("failed with %v", err)
		}
	case <-time.After(5 * time.Second):
		w.t.Fatalf("a directory that has forgotten votes is taken for what it was\n%s", w.describe())
	}
	w.kill(slot)
	for again := range 3 {
		var bad *store.DirError
		if err := startError(w.t, w, slot); !errors.As(err, &bad) || !strings.Contains(err.Error(), "new member") {
			w.t.Errorf("start %d: %v; want a refusal that says how to come back", again+2, err)
		}
	}
}

func TestADirectoryRestoredFromABackup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		own, keep := filepath.Join(dir, "1"), filepath.Join(dir, "keep")
		w.kill(1)
		copyDir(t, own, keep)
		w.start(1)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.mustCommit(time.Second)
		w.kill(1)
		os.RemoveAll(own)
		copyDir(t, keep, own)
		w.refuses(1)
		w.mustCommit(time.Second)
		// The others remember it across their own starts.
		w.kill(0)
		w.start(0)
		os.RemoveAll(own)
		copyDir(t, keep, own)
		w.refuses(1)
		w.within(5*time.Second, "the rest is ready", func() bool { return w.ready(0) && w.ready(2) })
		w.check()
	})
}

// TestAStartOutlivesItsLeader: the member that has led meanwhile is dead, and the third, which never led, must not go on with one that
// has forgotten what it acknowledged.
func TestAStartOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		leader := w.led().slotNow()
		slot := (leader + 1) % 3
		own, keep := filepath.Join(dir, fmt.Sprint(slot)), filepath.Join(dir, "keep")
		w.kill(slot)
		copyDir(t, own, keep)
		w.start(slot)
		w.within(5*time.Second, "all ready again", w.allReady)
		if now := w.led().slotNow(); now != leader {
			t.Fatalf("slot %d leads, and slot %d did: this test shows nothing", now, leader)
		}
		w.kill(slot)
		w.kill(leader)
		os.RemoveAll(own)
		copyDir(t, keep, own)
		w.refuses(slot)
	})
}

// TestABackupFromBeforeTheCluster: it would join as the voter that it has become since, with an empty log.
func TestABackupFromBeforeTheCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.startAll()
		own, keep := filepath.Join(dir, "1"), filepath.Join(dir, "keep")
		w.kill(1)
		copyDir(t, own, keep)
		w.start(1)
		w.form()
		w.within(5*time.Second, "all ready", w.allReady)
		w.kill(1)
		os.RemoveAll(own)
		copyDir(t, keep, own)
		w.refuses(1)
	})
}

// TestAMajorityOfDirectoriesIsLost: who follows the advice to the letter gets a new cluster, also where FORM was auto.
func TestAMajorityOfDirectoriesIsLost(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"explicit", "auto"} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			inDir := w.edit
			w.edit = func(slot int, c *Config) { inDir(slot, c); c.Form = form }
			w.startAll()
			defer w.stopAll()
			if form == "explicit" {
				w.form()
			}
			w.within(5*time.Second, "all ready", w.allReady)
			w.stopAll()
			for _, slot := range []int{0, 1} {
				os.RemoveAll(filepath.Join(dir, fmt.Sprint(slot)))
			}
			w.startAll()
			wait(20 * time.Second)
			for slot, p := range w.procs {
				ok, why := p.Ready()
				if ok || !strings.Contains(why, "stop all nodes and move their data directories away, restart them") ||
					strings.Contains(why, "with FORM=explicit") != (form == "auto") {
					t.Errorf("FORM=%s, slot %d: ready %v, %q", form, slot, ok, why)
				}
			}
			w.stopAll()
			for slot := range w.procs {
				os.RemoveAll(filepath.Join(dir, fmt.Sprint(slot)))
			}
			form = "explicit"
			w.startAll()
			if _, err := w.procs[1].form(100, nil); err != nil {
				t.Fatal(err)
			}
			w.within(5*time.Second, "all ready again", w.allReady)
		})
	}
}

// TestAPromiseOutlivesItsProcess: with a data directory a promise is kept across starts, until it is abandoned.
func TestAPromiseOutlivesItsProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		w.startAll()
		defer w.stopAll()
		p := &peers.Promise{Cluster: peers.NewClusterID(), By: 2, Members: w.members, Terms: peers.Terms{FirstToken: 1}}
		for _, q := range w.procs {
			p.Incs = append(p.Incs, q.inc)
		}
		if r := w.procs[1].answer(&peers.Question{Op: peers.OpPromise, Promise: p}); r.Error != "" {
			t.Fatal(r.Error)
		}
		w.kill(1)
		w.start(1)
		if _, err := w.procs[0].form(0, nil); err == nil || !strings.Contains(err.Error(), "--abandon") {
			t.Fatalf("init beside a promise: %v", err)
		}
		if err := w.procs[0].abandon(); err != nil {
			t.Fatal(err)
		}
		w.form()
		w.within(3*time.Second, "all ready", w.allReady)
		if err := w.procs[0].abandon(); err == nil || !strings.Contains(err.Error(), "part of cluster") {
			t.Errorf("abandoning a cluster: %v", err)
		}
	})
}

// TestACoordinatorThatFellAsItBegan: its log is there, and nothing says yet that it is part of a cluster.
func TestACoordinatorThatFellAsItBegan(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		id := w.procs[0].dir.ID
		cluster := id.Cluster
		promised := &peers.Promise{Cluster: cluster, By: 0, Members: w.members, Terms: id.Terms}
		for _, q := range w.procs {
			promised.Incs = append(promised.Incs, q.inc)
		}
		w.kill(0)
		id.Formed, id.Cluster, id.Size, id.Promised = false, peers.ClusterID{}, 0, promised
		d, err := store.Open(filepath.Join(dir, "0"), w.members[0], 0)
		if err != nil {
			t.Fatal(err)
		}
		d.ID = id
		if err := errors.Join(d.Save(), d.Close()); err != nil {
			t.Fatal(err)
		}
		w.start(0)
		if c, _, formed := w.procs[0].Identity(); !formed || peers.ClusterID(c) != cluster {
			t.Fatalf("part of %x: %v", c, formed)
		}
		w.within(5*time.Second, "all ready again", w.allReady)
	})
}

func TestADiskThatFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		f := w.procs[(w.led().slotNow()+1)%3]
		full := errors.New("no space left")
		f.cfg.files.(*faultyDisk).breakWith(func() error { return full })
		w.mustCommit(time.Second)
		select {
		case err := <-f.Failed():
			if !errors.Is(err, full) {
				t.Errorf("failed with %v", err)
			}
		case <-time.After(5 * time.Second):
			t.Fatal("a node whose disk fails goes on")
		}
		w.mustCommit(time.Second)
		var _ raft.LogStore = f.consensus.Load().stores.Log
	})
}

// TestAutoFormsByItself: with FORM=auto nobody is asked, and what an earlier attempt left behind is cleared; but the
// loss of a majority is not.
func TestAutoFormsByItself(t *testing.T) {
	t.Parallel()
	for _, durable := range []bool{false, true} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.edit = func(slot int, c *Config) {
				c.Form = "auto"
				if durable {
					c.DataDir = filepath.Join(dir, fmt.Sprint(slot))
				}
			}
			defer w.stopAll()
			w.start(1)
			w.start(2)
			wait(2 * time.Second)
			if r := w.procs[1].reg.now(); r.Active {
				t.Error("without slot 0 there is a cluster")
			}
			p := w.start(0)
			// A coordinator that fell when it had some of its promises.
			old := &peers.Promise{Cluster: peers.NewClusterID(), By: 0, Members: w.members, Terms: peers.Terms{FirstToken: 1}}
			for _, q := range w.procs {
				old.Incs = append(old.Incs, q.inc)
			}
			w.procs[2].answer(&peers.Question{Op: peers.OpPromise, Promise: old})
			if durable {
				p.answer(&peers.Question{Op: peers.OpPromise, Promise: old})
			}
			w.kill(0)
			w.start(0)
			w.within(10*time.Second, "all ready", w.allReady)
			w.mustCommit(time.Second)
			if durable {
				return
			}
			survivor := w.led().slotNow()
			for slot := range w.procs {
				if slot != survivor {
					w.kill(slot)
					w.start(slot)
				}
			}
			wait(10 * time.Second)
			for slot, p := range w.procs {
				if p.reg.now().Leading {
					t.Errorf("slot %d leads, though a majority has lost its memory", slot)
				}
			}
		})
	}
}
