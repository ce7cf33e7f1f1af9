package raftglue

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func TestLagMeter(t *testing.T) {
	for name, c := range map[string]struct {
		indexes func(second uint64) (leader, applied uint64)
		want    time.Duration
	}{
		"idle":                 {func(uint64) (uint64, uint64) { return 7, 7 }, 0},
		"busy":                 {func(s uint64) (uint64, uint64) { return 1e6 * (s + 1), 1e6*(s+1) - 5e5 }, 0},
		"stuck by one entry":   {func(uint64) (uint64, uint64) { return 8, 7 }, 200 * time.Second},
		"steadily 10 s behind": {func(s uint64) (uint64, uint64) { return s + 10, s }, 9 * time.Second},
		"a shorter log":        {func(s uint64) (uint64, uint64) { return 9 - min(s, 2), 7 }, 0},
	} {
		var m lagMeter
		for second := range uint64(201) {
			leader, applied := c.indexes(second)
			m.observe(time.Unix(int64(second), 0), leader, applied)
		}
		if m.lag != c.want || len(m.pending) > maxLagSamples {
			t.Errorf("%s: lag %v with %d samples, want %v", name, m.lag, len(m.pending), c.want)
		}
	}
}

// gatedRestore is a Machine whose Restore waits for the gate, so that its node answers heartbeats but does not replicate.
type gatedRestore struct {
	*register
	gate chan struct{}
}

func (m gatedRestore) Restore(b []byte) error {
	<-m.gate
	return m.register.Restore(b)
}

func TestMemberThatDoesNotReplicateIsNotReady(t *testing.T) {
	t.Parallel()
	for _, restarted := range []bool{false, true} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			inDir, gate := w.edit, make(chan struct{})
			w.edit = func(slot int, c *Config) {
				inDir(slot, c)
				c.Machine = gatedRestore{c.Machine.(*register), gate}
			}
			defer w.stopAll()
			w.serve()
			leader := w.led()
			slot := (leader.slotNow() + 1) % 3
			if restarted {
				w.kill(slot)
				w.commitMany(10)
				w.truncate(leader)
				w.start(slot)
			} else {
				w.isolate(slot)
				w.commitMany(10)
				w.truncate(leader)
				w.net.HealAll()
				wait(peers.MaxLag + 2*lagCheckEvery)
			}
			for range 100 {
				if w.ready(slot) {
					t.Errorf("restarted %v: ready without the leader's entries", restarted)
					break
				}
				wait(50 * time.Millisecond)
			}
			_, why := w.procs[slot].Ready()
			status := leader.Status()
			if !strings.Contains(why, "s behind") || !strings.Contains(status.String(), "is lagging") || !status.Ready {
				t.Errorf("restarted %v: the member says %q, and the leader\n%s", restarted, why, status.String())
			}
			close(gate)
			w.within(3*time.Second, "all ready, and no lag shown", func() bool {
				status := leader.Status()
				return w.allReady() && !strings.Contains(status.String(), "is lagging")
			})
		})
	}
}

func TestBusyFollowerStaysReady(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var filters [3]atomic.Pointer[func() bool]
		w.edit = func(slot int, c *Config) { c.net = replyFilter{c.net, &filters[slot]} }
		defer wait(time.Second) // a delayed reply outlives its node
		defer w.stopAll()
		w.serve()
		leader := w.led()
		slot := (leader.slotNow() + 1) % 3
		filters[slot].Store(new(func() bool {
			wait(40 * time.Millisecond)
			return true
		}))
		behind := 0
		for range 1000 {
			w.mustCommit(time.Second)
			wait(10 * time.Millisecond)
			status := leader.Status()
			if !w.allReady() || status.Members[slot].LagTime != 0 {
				t.Fatalf("a healthy member counts as lagging\n%s", w.describe())
			}
			behind += btoi(w.procs[slot].Status().AppliedIndex < status.CommitIndex)
		}
		if behind < 500 {
			t.Errorf("the follower was behind in only %d of 1000 samples", behind)
		}
	})
}
