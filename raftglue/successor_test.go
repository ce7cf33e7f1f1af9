package raftglue

import (
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
)

// A newcomer that falls as soon as it has its vote has replaced nobody: the member that lives keeps its slot, and the
// command does not say that it has moved. When the newcomer is back, the slot moves after all.
func TestANewcomerFallsWithItsVote(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var changes atomic.Int32
		var in *memnet.Host
		w.edit = func(_ int, c *Config) {
			c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {
				if changes.Add(1) == 2 { // learner, voter
					in.Crash()
				}
			}})
		}
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		old, from, to := w.procs[slot], w.members[slot], "10.0.1.0:5225"
		defer old.kill(t)
		list := w.members
		w.members = slices.Clone(w.members)
		w.members[slot] = to
		in = w.start(slot).host

		err := w.operator(list).Replace(slot, to)
		if err == nil || !strings.Contains(err.Error(), "not yet a voter") {
			t.Errorf("replace by one that is dead: %v", err)
		}
		s, err := w.operator(list).Members()
		if err != nil || len(s.Members) != 3 || s.Members[slot].Client != from || !s.Members[slot].Live {
			t.Fatalf("want %s in slot %d still: %v\n%s", from, slot, err, s.String())
		}
		w.kill(slot)
		w.start(slot)
		if err := w.operator(list).Replace(slot, to); err != nil {
			t.Fatalf("replace when the newcomer is back: %v", err)
		}
		w.within(10*time.Second, "all ready", w.allReady)
		if s, err := w.operator(list).Members(); err != nil || len(s.Members) != 3 || s.Members[slot].Client != to {
			t.Errorf("want %s in slot %d: %v\n%s", to, slot, err, s.String())
		}
		w.mustCommit(3 * time.Second)
	})
}
