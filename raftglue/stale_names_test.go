package raftglue

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The members in slots 1 and 2 restart at each other's addresses, so that the name of each leads to the other.
func TestSwappedAddressesAreNoLoss(t *testing.T) {
	t.Parallel()
	for name, emptied := range map[string]string{"all have their state": "", "the third is empty": "0", "one of them is empty": "1"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				w := durableWorld(t, dir)
				defer w.stopAll()
				w.serve()
				w.mustCommit(time.Second)
				w.stopAll()
				if emptied != "" {
					if err := os.RemoveAll(filepath.Join(dir, emptied)); err != nil {
						t.Fatal(err)
					}
				}
				var log lockedLog
				inDir := w.edit
				w.edit = func(slot int, c *Config) {
					inDir(slot, c)
					c.PeerBind = hostOf((3-slot)%3) + ":6225"
					c.Log = slog.New(slog.NewTextHandler(&log, nil))
				}
				w.startAll()
				wait(10 * time.Second)
				if said := log.String(); strings.Contains(said, " away") || !strings.Contains(said, "check DNS") {
					t.Errorf("want advice about DNS, and none about the directories:\n%s", said)
				}
				w.stopAll()
				w.edit = inDir
				w.startAll()
				w.within(10*time.Second, "all ready", w.allReady)
				w.check()
			})
		})
	}
}

func TestAnotherClustersLeaderRemovesNobody(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		ours, theirs := newWorld(t, 3), newWorld(t, 3)
		theirs.net = ours.net
		for slot := range theirs.members {
			theirs.members[slot] = hostOf(10+slot) + ":5225"
		}
		defer ours.stopAll()
		defer theirs.stopAll()
		ours.serve()
		theirs.serve()
		p := ours.procs[0]
		p.askWhetherRemoved(p.consensus.Load(), theirs.led().peerAddress)
		if ready, why := p.Ready(); !ready {
			t.Error(why)
		}
	})
}
