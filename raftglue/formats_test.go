package raftglue

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRollbackIsPossibleUntilAFormatIsUsed(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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

func TestQuorumRemembersFormatsAcrossRestart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after [3]uint8 // what each slot reads; slot 2 stays down after the restart
		want          uint8
	}{
		"format 3":                      {[3]uint8{3, 3, 3}, [3]uint8{3, 3}, 3},
		"a later format":                {[3]uint8{4, 4, 4}, [3]uint8{4, 4}, 4},
		"the missing member is older":   {[3]uint8{4, 4, 3}, [3]uint8{4, 4}, 3},
		"upgraded during the restart":   {[3]uint8{3, 3, 3}, [3]uint8{4, 4}, 3},
		"one rolled back while stopped": {[3]uint8{4, 4, 4}, [3]uint8{4, 2}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				w := durableWorld(t, dir)
				inDir, reads := w.edit, c.before
				w.edit = func(slot int, cfg *Config) {
					inDir(slot, cfg)
					cfg.Reads = reads[slot]
				}
				defer w.stopAll()
				w.serve()
				wait(time.Second)
				reads = c.after
				for range 2 { // the first restart must not erase the memory
					w.stopAll()
					w.start(0)
					w.start(1)
					leader := w.led()
					wait(time.Second)
					if got := leader.reg.now().Reads; got != c.want {
						t.Fatalf("the leader may write format %d, want %d", got, c.want)
					}
					leader.reg.mu.Lock()
					tooNew := slices.ContainsFunc(leader.reg.roles, func(r Role) bool { return r.Reads > c.want })
					leader.reg.mu.Unlock()
					if tooNew {
						t.Fatalf("the leader was briefly allowed a format above %d", c.want)
					}
				}
			})
		})
	}
}
