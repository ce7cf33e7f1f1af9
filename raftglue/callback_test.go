package raftglue

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// A node that starts anew where the leader does not reach it, or under the address of another, is told so and not taken in.
func TestAJoinerThatCannotBeCalledBack(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		l := w.led()
		slot, other := (l.slotNow()+1)%3, (l.slotNow()+2)%3
		peer := w.procs[slot].peerAddress
		w.kill(slot)
		w.edit = func(_ int, c *Config) { c.PeerBind = hostOf(slot) + ":7000" }
		p := w.start(slot)
		w.within(5*time.Second, "it says where it was looked for", func() bool {
			_, why := p.Ready()
			return strings.Contains(why, "cannot reach this node at "+peer)
		})
		posing := peers.Member{Slot: other, Client: w.members[other], Peer: w.procs[other].peerAddress, Inc: p.inc}
		r := l.answer(&peers.Question{Op: peers.OpJoin, Reads: 255, Join: &posing, Members: w.members})
		if !strings.Contains(r.Error, "another node responds at this node's peer address "+posing.Peer) {
			t.Errorf("under the address of another: %+v", r)
		}
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); wait(5 * time.Millisecond) {
			if !w.ready(l.slotNow()) || !w.ready(other) {
				t.Fatalf("the members are not ready:\n%s", w.describe())
			}
		}
		w.kill(slot)
		w.edit = nil
		w.start(slot)
		w.within(10*time.Second, "all ready again", w.allReady)
	})
}

// A learner that is reached no more, and goes on asking to be taken in, is taken out once and for all.
func TestALearnerThatIsReachedNoMore(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		free := (w.led().slotNow() + 1) % 3
		if no := w.remove(free); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.kill(free)
		l := w.led()
		learner := peers.Member{Slot: free, Client: "10.0.9.9:5225", Peer: "10.0.9.9:6225", Inc: peers.NewIncarnation()}
		port := w.pretender("10.0.9.9", func() uint64 { return 0 })
		join := func() string {
			return l.answer(&peers.Question{Op: peers.OpJoin, Reads: 255, Join: &learner, Members: w.members}).Error
		}
		listed := func() bool { _, in := l.consensus.Load().seat(serverID(learner)); return in }
		w.within(time.Second, "it is a learner", func() bool { return join() == "" && listed() })
		port.Cut()
		port.Wait()
		w.within(10*time.Second, "it is refused", func() bool { return join() != "" })
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); wait(5 * time.Millisecond) {
			if no := join(); no == "" || listed() {
				t.Fatalf("a learner again: %v, told %q", listed(), no)
			}
		}
	})
}
