package raftglue

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// With an election timeout of a second, the ping of the silent member takes as long as a learner may take to catch up.
func TestAMemberThatIsCutOffIsReplaced(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(_ int, c *Config) { c.Election = caughtUpWithin }
		defer w.stopAll()
		w.startAll()
		w.form()
		w.within(20*time.Second, "all ready", w.allReady)
		slot := (w.led().slotNow() + 1) % 3
		cut := w.procs[slot]
		defer cut.kill(t)
		for other := range w.procs {
			w.net.Cut(hostOf(slot), hostOf(other))
			w.net.Cut(hostOf(other), hostOf(slot))
		}
		wait(5 * time.Second)
		w.members[slot] = "10.0.0.9:5225"
		w.start(slot)
		admin := peers.Admin{Peer: cut.peerAddress, Token: peerToken, Network: w.net.Host("operator")}
		if err := admin.Replace(slot, w.members[slot]); err != nil {
			t.Fatal(err)
		}
		w.within(10*time.Second, "all ready", w.allReady)
	})
}
