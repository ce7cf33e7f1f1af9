package raftglue

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// inEmptyWorld runs f with three empty, durable members. edit, if not nil, changes the last one.
func inEmptyWorld(t *testing.T, edit func(*Config), f func(w *world)) {
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		durable := w.edit
		w.edit = func(slot int, c *Config) {
			durable(slot, c)
			if slot == 2 && edit != nil {
				edit(c)
			}
		}
		defer w.stopAll()
		w.startAll()
		f(w)
	})
}

func (w *world) operatorAt(slot int) peers.Admin {
	p := w.procs[slot]
	return peers.Admin{Peer: p.peerAddress, Token: p.cfg.PeerToken, Network: p.net}
}

func fromClock() peers.Bootstrap {
	return peers.Bootstrap{FirstToken: uint64(time.Now().UnixMicro()), AutoToken: true}
}

func (w *world) send(slot int, about peers.Recovery) (peers.Formed, bool, error) {
	return w.operatorAt(slot).Recover(w.t.Context(), fromClock(), about, []byte(`["old"]`))
}

func (w *world) wantEmpty(slots ...int) {
	w.t.Helper()
	for _, slot := range slots {
		if h := w.procs[slot].hello(); h.Formed || h.Promised || h.Recovered {
			w.t.Errorf("slot %d is not empty: %+v", slot, h)
		}
	}
}

func (w *world) wantError(err error, reason string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		w.t.Errorf("got %v, want %q", err, reason)
	}
}

func TestSentStateStartsOneCluster(t *testing.T) {
	t.Parallel()
	inEmptyWorld(t, nil, func(w *world) {
		first, sent, err := w.send(1, peers.Recovery{Origin: "a"})
		if err != nil || !sent {
			w.t.Fatalf("sent: %v, %v", sent, err)
		}
		w.stopAll()
		w.startAll()
		w.wantRecoveredState()
		for slot := range w.procs {
			if again, sent, err := w.send(slot, peers.Recovery{Origin: "a"}); again != first || sent || err != nil {
				w.t.Errorf("a repetition at slot %d: %+v, sent: %v, %v; want %+v", slot, again, sent, err, first)
			}
			_, _, err := w.send(slot, peers.Recovery{Origin: "b"})
			w.wantError(err, "nothing was changed")
		}
	})
}

func TestRefusedStateChangesNothing(t *testing.T) {
	t.Parallel()
	for reason, c := range map[string]struct {
		edit  func(*Config)
		about peers.Recovery
	}{
		"set its DATA_DIR":    {edit: func(c *Config) { c.DataDir = "" }},
		"the command's clock": {edit: func(c *Config) { c.clockAhead = 2 * time.Minute }},
		"upgrade that node":   {edit: func(c *Config) { c.Reads = 4 }, about: peers.Recovery{Format: 5}},
		"not well below":      {about: peers.Recovery{HighestToken: 1 << 60}},
		"last entry is from":  {about: peers.Recovery{LastEntry: time.Now()}}, // virtual time starts in 2000
	} {
		inEmptyWorld(t, c.edit, func(w *world) {
			c.about.Origin = "a"
			_, _, err := w.send(0, c.about)
			w.wantError(err, reason)
			w.wantEmpty(0, 1, 2)
		})
	}
}

func TestSentStateSparesASurvivor(t *testing.T) {
	t.Parallel()
	inEmptyWorld(t, nil, func(w *world) {
		w.form()
		w.within(10*time.Second, "all ready", w.allReady)
		w.kill(0)
		w.kill(1)
		wait(20 * testElection)
		w.edit = durableWorld(w.t, t.TempDir()).edit
		w.start(0)
		w.start(1)
		_, _, err := w.send(0, peers.Recovery{Origin: "a"})
		w.wantError(err, "nothing was changed")
		w.kill(2)
		_, _, err = w.send(0, peers.Recovery{Origin: "a"})
		w.wantError(err, "start all members")
		w.wantEmpty(0, 1)
	})
}

func TestSentStateFollowsACrashedAttempt(t *testing.T) {
	t.Parallel()
	inEmptyWorld(t, nil, func(w *world) {
		n := w.procs[0].Node
		hellos, _ := n.helloAll(peers.AskTimeout)
		p, err := n.formation.plan(hellos, 1, nil)
		if err != nil {
			w.t.Fatal(err)
		}
		n.askAll(&peers.Question{Op: peers.OpPromise, Promise: p}, peers.AskTimeout)
		w.stopAll()
		w.startAll()
		if _, _, err := w.send(2, peers.Recovery{Origin: "a"}); err != nil {
			w.t.Fatal(err)
		}
		w.wantRecoveredState()
	})
}

func TestConcurrentRecoveriesStartOneCluster(t *testing.T) {
	t.Parallel()
	inEmptyWorld(t, nil, func(w *world) {
		var commands sync.WaitGroup
		for slot := range w.procs {
			commands.Go(func() { _, _, _ = w.send(slot, peers.Recovery{Origin: "a"}) }) // ends with its request
		}
		commands.Wait()
		if _, _, err := w.send(0, peers.Recovery{Origin: "a"}); err != nil {
			w.t.Fatal(err)
		}
		w.wantRecoveredState()
	})
}

func TestInitComparesTheClocks(t *testing.T) {
	t.Parallel()
	inEmptyWorld(t, func(c *Config) { c.clockAhead = -time.Hour }, func(w *world) {
		_, err := w.operatorAt(0).InitWith(fromClock())
		w.wantError(err, "the command's clock")
		w.wantEmpty(0, 1, 2)
	})
}
