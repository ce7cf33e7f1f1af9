package raftglue

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func namedWorld(t *testing.T, dir string, log *lockedLog) *world {
	w := durableWorld(t, dir)
	for slot := range w.members {
		w.members[slot] = fmt.Sprintf("ticketing-%d:5225", slot)
	}
	inDir := w.edit
	w.edit = func(slot int, c *Config) {
		inDir(slot, c)
		c.Log = slog.New(slog.NewTextHandler(log, nil))
	}
	return w
}

// startAt starts a member on a host to which its name does not lead.
func (w *world) startAt(slot int, host string) {
	usual := w.edit
	defer func() { w.edit = usual }()
	w.edit = func(slot int, c *Config) {
		usual(slot, c)
		c.PeerBind = host + ":6225"
	}
	w.start(slot)
}

func TestAdviceWaitsForDNS(t *testing.T) {
	t.Parallel()
	alarming := regexp.MustCompile(".*(copy|firewall|ticketing init).*")
	for later, isEmpty := range map[string]bool{"from a copy": false, "firewall": true} {
		dir := t.TempDir()
		virtual(t, func(t *testing.T) {
			var log lockedLog
			w := namedWorld(t, dir, &log)
			defer w.stopAll()
			w.serve()
			w.kill(2)
			if isEmpty {
				if err := os.RemoveAll(filepath.Join(dir, "2")); err != nil {
					t.Fatal(err)
				}
			}
			before := len(log.String())
			w.startAt(2, "new-pod")
			wait(peers.NameDelay - time.Second)
			said := log.String()[before:]
			if alarming.MatchString(said) || !strings.Contains(said, "waiting for DNS") {
				t.Errorf("want only a note on DNS, got %q", alarming.FindString(said))
			}
			wait(10 * time.Second)
			if !strings.Contains(log.String()[before:], later) {
				t.Errorf("a lasting fault gets no advice with %q", later)
			}
		})
	}
}

func TestBootstrapWaitsForDNS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		var log lockedLog
		w := namedWorld(t, dir, &log)
		defer w.stopAll()
		first := w.start(0)
		expectPatience := func() {
			t.Helper()
			wait(time.Second)
			reply := first.answer(&peers.Question{Op: peers.OpInit})
			_, why := first.Ready()
			if !reply.Retry || !strings.Contains(reply.Error, "DNS") || strings.Contains(why, "ticketing init") {
				t.Errorf("init gets %+v, and the node says %q", reply, why)
			}
		}
		expectPatience()
		w.startAt(1, "ticketing-2")
		w.startAt(2, "ticketing-1")
		expectPatience()

		w.stopAll()
		w.startAll()
		w.within(5*time.Second, "it asks for the bootstrap", func() bool {
			_, why := w.procs[0].Ready()
			return strings.Contains(why, "ticketing init")
		})
	})
}
