package raftglue

import (
	"strings"
	"testing"
	"time"
)

func TestRollbackIsPossibleUntilAFormatIsUsed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		w, reads := newWorld(t, 3), uint8(3)
		w.edit = func(_ int, c *Config) { c.Reads = reads }
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		restart := func(format uint8) (bool, string) {
			w.kill(slot)
			reads = format
			w.start(slot)
			wait(5 * time.Second)
			return w.procs[slot].Ready()
		}
		for _, format := range []uint8{2, 3} {
			if ok, why := restart(format); !ok || w.led().reg.now().Reads != format {
				t.Fatalf("a member that reads format %d: %q; the leader may write %d", format, why, w.led().reg.now().Reads)
			}
		}
		if err := w.led().propose(record(3, "a"), time.Second); err != nil {
			t.Fatal(err)
		}
		if ok, why := restart(2); ok || !strings.Contains(why, "format 3") {
			t.Errorf("an old member after format 3 was written: ready %v, %q", ok, why)
		}
	})
}

func TestSuccessorKnowsWhatTheDeadLeaderRead(t *testing.T) {
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(_ int, c *Config) { c.Reads = 3 }
		defer w.stopAll()
		w.serve()
		w.kill(w.led().slotNow())
		wait(5 * time.Second)
		if got := w.led().reg.now().Reads; got != 3 {
			t.Errorf("the successor may write format %d, want 3", got)
		}
	})
}
