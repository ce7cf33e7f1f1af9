package raftglue

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

const recoveredHighest = 500

// recoverInto writes a state with the record "old" to the directories of some slots.
func recoverInto(t *testing.T, dir string, format uint8, slots ...int) {
	t.Helper()
	former := filepath.Join(dir, "former")
	d, err := store.Open(former, "former", 0)
	if err != nil {
		t.Fatal(err)
	}
	d.ID.Formed = true
	if err := errors.Join(d.Save(), d.Close()); err != nil {
		t.Fatal(err)
	}
	source, err := store.OpenSource(former)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, `["old"]`)
		return err
	}
	for _, slot := range slots {
		about := store.Recovered{HighestToken: recoveredHighest, Format: format}
		if err := source.WriteRecovered(filepath.Join(dir, strconv.Itoa(slot)), about, write, func(io.Reader) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
}

func (w *world) wantNoBootstrap(slot int, firstToken uint64, reason string) {
	w.t.Helper()
	if _, err := w.procs[slot].form(firstToken, nil); err == nil || !strings.Contains(err.Error(), reason) {
		w.t.Fatalf("init at slot %d with token %d: got %v, want %q", slot, firstToken, err, reason)
	}
}

// wantRecoveredState waits until the cluster serves, and every member has the recovered record first.
func (w *world) wantRecoveredState() {
	w.t.Helper()
	w.within(10*time.Second, "all ready", w.allReady)
	w.mustCommit(2 * time.Second)
	w.within(5*time.Second, "the recovered state everywhere", func() bool {
		return !slices.ContainsFunc(w.procs, func(p *process) bool { return slices.Index(p.reg.all(), "old") != 0 })
	})
}

func TestRecoveredStateStartsOnlyItsOwnCluster(t *testing.T) {
	t.Parallel()
	for holder := range 2 {
		dir := t.TempDir()
		recoverInto(t, dir, 1, holder)
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			durable := w.edit
			w.edit = func(slot int, c *Config) {
				durable(slot, c)
				c.Form = "auto"
			}
			defer w.stopAll()
			w.startAll()
			wait(20 * testElection)
			w.kill(holder) // the state outlasts a start
			w.start(holder)
			wait(20 * testElection)

			w.wantNoBootstrap(2, recoveredHighest+1, "--peer "+w.procs[holder].peerAddress)
			w.wantNoBootstrap(holder, 0, "issued token 500")
			w.wantNoBootstrap(holder, recoveredHighest, "issued token 500")
			if _, err := w.procs[holder].form(recoveredHighest+1, nil); err != nil {
				t.Fatal(err)
			}
			w.wantRecoveredState()

			// The state is now the cluster's, and no longer depends on the directory that brought it.
			w.stopAll()
			if err := os.RemoveAll(filepath.Join(dir, strconv.Itoa(holder))); err != nil {
				t.Fatal(err)
			}
			w.startAll()
			w.wantRecoveredState()
		})
	}
}

func TestRecoveredBootstrapOutlastsACrashBeforeItsIdentityIsSaved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	recoverInto(t, dir, 1, 0)
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.startAll()
		n := w.procs[0].Node
		hellos, _ := n.helloAll(peers.AskTimeout)
		p, err := n.formation.plan(hellos, recoveredHighest+1, nil)
		if err != nil {
			t.Fatal(err)
		}
		n.askAll(&peers.Question{Op: peers.OpPromise, Promise: p}, peers.AskTimeout)
		promised := map[string][]byte{"identity.json": nil, "recovered": nil}
		for name := range promised {
			promised[name], _ = os.ReadFile(filepath.Join(dir, "0", name))
		}
		if err := n.begin(p, hellos); err != nil {
			t.Fatal(err)
		}

		w.kill(0)
		for name, content := range promised {
			if err := os.WriteFile(filepath.Join(dir, "0", name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		w.start(0)
		w.wantRecoveredState()
		if _, err := os.Stat(filepath.Join(dir, "0", "recovered")); err == nil {
			t.Error("the starting state was not deleted")
		}
	})
}

func TestRecoveredBootstrapChecksTheOtherMembers(t *testing.T) {
	t.Parallel()
	for reason, holders := range map[string][]int{"holds a recovered state too": {0, 2}, "upgrade that node": {0}} {
		dir := t.TempDir()
		recoverInto(t, dir, 5, holders...)
		virtual(t, func(t *testing.T) {
			w := durableWorld(t, dir)
			durable := w.edit
			w.edit = func(slot int, c *Config) {
				durable(slot, c)
				if !slices.Contains(holders, slot) && len(holders) == 1 {
					c.Reads = 4
				}
			}
			defer w.stopAll()
			w.startAll()
			w.wantNoBootstrap(0, recoveredHighest+1, reason)
		})
	}
}

func TestRecoveredMemberJoinsNoCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		defer w.stopAll()
		w.serve()
		w.kill(2)
		if err := os.RemoveAll(filepath.Join(dir, "2")); err != nil {
			t.Fatal(err)
		}
		recoverInto(t, dir, 1, 2)
		p := w.start(2)
		wait(50 * testElection)
		if _, _, formed := p.Identity(); formed {
			t.Error("the member has joined, and discarded its state")
		}
		if _, why := p.Ready(); !strings.Contains(why, "recovered state") {
			t.Errorf("it is not ready because %q", why)
		}
	})
}

// A coordinator of an earlier release does not know of recovered states, so the member's own rules must refuse.
func TestRecoveredFormationRefusesOthers(t *testing.T) {
	members := []string{"a", "b", "c"}
	f := formation{slot: 1, members: members, recovered: true}
	promise := &peers.Promise{Cluster: peers.NewClusterID(), By: 0, Members: members, Incs: make([]peers.Incarnation, 3)}
	for _, err := range []error{f.promise(promise), f.join(promise.Cluster, 1, 3, peers.Terms{})} {
		if !errors.Is(err, errRecovered) {
			t.Errorf("got %v, want %v", err, errRecovered)
		}
	}
}
