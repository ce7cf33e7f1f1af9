package raftglue

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// TestInitsAtOnce has operators, and FORM=auto, form clusters at the same moments on different nodes: in the end there
// is one, or none and nothing in the way of the next try.
func TestInitsAtOnce(t *testing.T) {
	t.Parallel()
	seed := seeds.For(t)
	formed := 0
	for round := range 60 {
		rnd := rand.New(rand.NewPCG(seed, uint64(round)))
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3+2*(round%2))
			auto := round%3 == 0
			w.edit = func(_ int, c *Config) {
				if auto {
					c.Form = "auto"
				}
			}
			w.startAll()
			defer w.stopAll()
			var inits sync.WaitGroup
			for range 2 + rnd.IntN(2) {
				slot, at := rnd.IntN(len(w.procs)), time.Duration(rnd.IntN(120))*time.Millisecond
				inits.Go(func() { // ends with its init
					wait(at)
					w.procs[slot].form(0, nil)
				})
			}
			inits.Wait()
			clusters := w.clusters()
			if len(clusters) > 1 {
				t.Fatalf("round %d: clusters %v", round, clusters)
			}
			if len(clusters) == 1 {
				formed++
			} else if _, err := w.procs[rnd.IntN(len(w.procs))].form(0, nil); err != nil && !auto {
				t.Fatalf("round %d: nobody has formed a cluster, and the next try: %v", round, err)
			}
			w.within(10*time.Second, fmt.Sprintf("round %d: all ready", round), w.allReady)
			w.mustCommit(time.Second)
			if got := w.clusters(); len(got) != 1 {
				t.Fatalf("round %d: clusters %v", round, got)
			}
			w.check()
		})
	}
	if formed == 0 {
		t.Error("never did one of the inits that met succeed")
	}
}

// TestANodeWithAnotherPeerToken: init on any node, and the node's own reason, say what is wrong.
func TestANodeWithAnotherPeerToken(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(slot int, c *Config) {
			if slot == 2 {
				c.PeerToken = []byte("another token")
			}
		}
		w.startAll()
		defer w.stopAll()
		const advice = "use the same PEER_TOKEN"
		for slot, p := range w.procs {
			if _, err := p.form(0, nil); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("init on slot %d: %v", slot, err)
			}
			if err := p.abandon(); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("abandon on slot %d: %v", slot, err)
			}
		}
		wait(2 * time.Second)
		for slot, p := range w.procs {
			if ok, why := p.Ready(); ok || !strings.Contains(why, advice) {
				t.Errorf("slot %d: ready %v, %q", slot, ok, why)
			}
		}
		w.kill(1) // a member that is silent besides changes nothing for the other two
		if _, err := w.procs[0].form(0, nil); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("init with a member down: %v", err)
		}
	})
}

// TestAListOfAnotherLength: a member that lists five where the cluster was formed of three is taken in, and says so.
func TestAListOfAnotherLength(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		w.kill(2)
		var log bytes.Buffer
		w.edit = func(slot int, c *Config) {
			c.Members = append(slices.Clone(w.members), "10.0.0.3:5225", "10.0.0.4:5225")
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
		}
		w.start(2)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.kill(2) // nobody writes to the log any more
		if !strings.Contains(log.String(), "CLUSTER differs from the current membership") {
			t.Errorf("it says nothing of its list:\n%s", log.String())
		}
	})
}

// TestTermsAreKept: every leader has the first token and the grace with which its cluster was formed, whenever it came and
// however often it was started.
func TestTermsAreKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, durable := range []bool{false, true} {
		virtual(t, func(t *testing.T) {
			w := newWorld(t, 3)
			if durable {
				w = durableWorld(t, dir)
			}
			w.startAll()
			defer w.stopAll()
			tooLong := uint64(maxGraceSeconds + 1)
			if r := w.procs[0].answer(&peers.Question{Op: peers.OpInit, FirstToken: 100, Grace: &tooLong}); !strings.Contains(r.Error, "at most") {
				t.Errorf("a grace of %d s: %q, want a refusal", tooLong, r.Error)
			}
			grace := uint64(7)
			if r := w.procs[0].answer(&peers.Question{Op: peers.OpInit, FirstToken: 100, Grace: &grace}); r.Error != "" {
				t.Fatalf("init: %s", r.Error)
			}
			for round := range 2 {
				w.within(5*time.Second, "all ready", w.allReady)
				for slot, p := range w.procs {
					if first, grace := p.Terms(); first != 100 || grace != 7*time.Second || p.Status().Size != 3 {
						t.Errorf("durable %v, round %d, slot %d: first token %d, grace %v, size %d; want 100, 7s, 3",
							durable, round, slot, first, grace, p.Status().Size)
					}
				}
				if round == 0 {
					w.kill(1)
					w.start(1)
				}
			}
		})
	}
}

// TestAWithdrawalOutlivesItsProcess: what was withdrawn is promised no more, though the promise is asked for late.
func TestAWithdrawalOutlivesItsProcess(t *testing.T) {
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
		promise := func() string { return w.procs[1].answer(&peers.Question{Op: peers.OpPromise, Promise: p}).Error }
		if no := promise(); no != "" {
			t.Fatal(no)
		}
		if err := w.procs[0].abandon(); err != nil {
			t.Fatal(err)
		}
		w.kill(1)
		if h := w.start(1).hello(); h.Promised {
			t.Error("what was withdrawn is promised again after a start")
		}
		if no := promise(); no != errWithdrawn.Error() {
			t.Errorf("a late promise: %q, want %q", no, errWithdrawn)
		}
		w.form()
		w.within(3*time.Second, "all ready", w.allReady)
	})
}

// Where the coordinator does not withdraw, nobody does: a cluster that it begins after all needs their promises. Here its
// disk fails.
func TestACoordinatorWithdrawsFirst(t *testing.T) {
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
		for slot, q := range w.procs {
			if no := q.answer(&peers.Question{Op: peers.OpPromise, Promise: p}).Error; no != "" {
				t.Fatalf("slot %d: %s", slot, no)
			}
		}
		// A node saves its identity at its first handshake, and would fail there instead of at the withdrawal.
		w.procs[0].helloAll(peers.AskTimeout)
		w.blockSaves(2, "identity.json")
		err := w.procs[0].abandon()
		if err == nil || isSilent(err) || !strings.Contains(err.Error(), "10.0.0.2:5225") {
			t.Errorf("abandoned by a coordinator that cannot: %v", err)
		}
		for slot, q := range w.procs[:2] {
			if !q.hello().Promised {
				t.Errorf("slot %d has withdrawn its promise", slot)
			}
		}
	})
}

// A promise to a coordinator of a list that was longer is cleared like any other.
func TestAPromiseOfALongerListIsAbandoned(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll()
		defer w.stopAll()
		p := &peers.Promise{Cluster: peers.NewClusterID(), By: 4, Members: w.members, Terms: peers.Terms{FirstToken: 1}}
		for _, q := range w.procs {
			p.Incs = append(p.Incs, q.inc)
		}
		if no := w.procs[1].answer(&peers.Question{Op: peers.OpPromise, Promise: p}).Error; no != "" {
			t.Fatal(no)
		}
		if err := w.procs[0].abandon(); err != nil {
			t.Fatal(err)
		}
		if w.procs[1].hello().Promised {
			t.Error("the promise stands")
		}
		w.form()
	})
}

func (w *world) clusters() (out map[peers.ClusterID]int) {
	out = map[peers.ClusterID]int{}
	for _, p := range w.procs {
		if c, _, formed := p.Identity(); formed {
			out[peers.ClusterID(c)]++
		}
	}
	return out
}
