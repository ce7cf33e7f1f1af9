package raftglue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// startCopy runs a directory with the settings of a slot, on a host that can dial the members and that nobody dials.
func (w *world) startCopy(slot int, dir string) *process {
	w.t.Helper()
	c, _, reg := w.config(slot, w.members[slot])
	name := fmt.Sprintf("10.0.9.%d", slot)
	host := w.net.Host(name)
	c.DataDir, c.PeerBind, c.net = dir, name+":6225", host
	n, err := Start(c)
	if err != nil {
		w.t.Fatal(err)
	}
	return &process{n, reg, host}
}

// expectNoFailure checks that no running member has ended.
func (w *world) expectNoFailure() {
	w.t.Helper()
	for slot, p := range w.procs {
		if p != nil && p.failure.Load() != nil {
			w.t.Fatalf("slot %d has ended: %v", slot, *p.failure.Load())
		}
	}
}

func TestCopiesDisturbNoMember(t *testing.T) {
	t.Parallel()
	for _, oneIsDown := range []bool{false, true} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			defer w.stopAll()
			w.serve()
			w.mustCommit(time.Second)
			image := func(slot int) string { return filepath.Join(dir, fmt.Sprint("image", slot)) }
			for slot, p := range w.procs {
				copyDir(t, p.cfg.DataDir, image(slot))
			}
			if oneIsDown {
				w.kill(w.led().slotNow())
			}
			for range 2 { // each start raises a copy's count
				var copies []*process
				for slot := range w.procs {
					copies = append(copies, w.startCopy(slot, image(slot)))
				}
				wait(3 * time.Second)
				w.mustCommit(time.Second)
				for _, p := range copies {
					if p.Status().Elections > 0 {
						t.Errorf("the copy of slot %d was elected", p.slotNow())
					}
					p.kill(t)
				}
			}
			w.expectNoFailure()
			w.stopAll()
			w.startAll()
			w.within(5*time.Second, "the members are ready after a restart", w.allReady)
			w.mustCommit(time.Second)
			w.check()
		})
	}
}

// A peer of release 1.3.0 records the start of any dialer.
func TestARunningMemberIsNotTheRestoredOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		leader := w.led()
		misled := w.procs[(leader.slotNow()+1)%3]
		misled.seen.check(leader.inc, peers.Start{Count: leader.start.Count + 1})
		misled.port.HangUp()
		wait(5 * time.Second)
		w.expectNoFailure()
		w.mustCommit(time.Second)
		if _, err := os.Stat(filepath.Join(leader.cfg.DataDir, "refused")); err == nil {
			t.Error("the running member's directory is marked as restored")
		}
	})
}

// blockSaves makes every later save of a member's file fail, until unblock is called. It lets the saves in progress finish first.
func (w *world) blockSaves(slot int, name string) (unblock func()) {
	w.t.Helper()
	synctest.Wait()
	// A file cannot be renamed over a directory.
	path := filepath.Join(w.procs[slot].cfg.DataDir, name)
	if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
		w.t.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			w.t.Fatal(err)
		}
	}
}

func TestARestartEndsNoMemberThatCannotRecordIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		unblock := w.blockSaves(0, "peers.json")
		w.blockSaves(2, "peers.json")
		w.kill(1)
		restarted := w.start(1)
		w.within(5*time.Second, "all ready", w.allReady)
		w.mustCommit(time.Second)
		w.expectNoFailure()

		unblock()
		w.within(time.Second, "the start is recorded once that is possible", func() bool {
			saved, err := w.procs[0].dir.Peers()
			return err == nil && saved[restarted.inc] == restarted.start
		})
	})
}
