package raftglue

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// formedWorld is a world whose members are all ready.
func formedWorld(t *testing.T, size int) *world {
	t.Helper()
	w := newWorld(t, size)
	w.serve()
	return w
}

// stays fails the test unless these nodes say, for as long as d, that a change of members is pending.
func (w *world) stays(d time.Duration, slots ...int) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); wait(5 * time.Millisecond) {
		for _, slot := range slots {
			if s := w.procs[slot].Status(); !s.ChangePending || s.Ready || !strings.Contains(s.Reason, "pending") {
				w.t.Fatalf("slot %d: change pending %v, ready %v, %q; want a pending change", slot, s.ChangePending, s.Ready, s.Reason)
			}
		}
	}
}

// A change of members is pending until every live voter has applied it, and while a learner is on its way: nobody is
// ready, or next, before.
func TestWhileAChangeIsPending(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 5)
		defer w.stopAll()
		l := w.led()
		c := l.consensus.Load()
		slot := func(i int) int { return (l.slotNow() + i) % 5 }
		cut, other := slot(1), slot(2)
		knows := func(in bool, id raft.ServerID, slots ...int) {
			t.Helper()
			w.within(100*time.Millisecond, "the change is known", func() bool {
				for _, i := range slots {
					if _, ok := w.procs[i].consensus.Load().seat(id); ok != in {
						return false
					}
				}
				return true
			})
		}

		learner := w.procs[other].self() // as if it had started anew, and fallen
		learner.Inc = peers.NewIncarnation()
		w.kill(cut) // not isolated: a question that waits for its answer would hold up the next change, and the clock with it
		commit(t, c.raft.AddNonvoter(serverID(learner), serverAddress(learner), 0, time.Second))
		knows(true, serverID(learner), slot(0), slot(2), slot(3), slot(4))
		w.stays(200*time.Millisecond, slot(0), slot(2), slot(3), slot(4))
		if r := l.answer(&peers.Question{Op: peers.OpRemove, Slot: slot(3), Inc: w.procs[slot(3)].inc}); !r.Retry || !strings.Contains(r.Error, "pending") {
			t.Errorf("remove: %q, again %v; want to be told of the pending change", r.Error, r.Retry)
		}
		knows(true, w.procs[slot(3)].raftID(), slot(0))
		for _, m := range l.Status().Members {
			if (m.State == "learner") != (m.Incarnation == learner.Inc.String()) {
				t.Errorf("members: slot %d is a %s", m.Slot, m.State)
			}
		}
		w.start(cut)
		w.within(time.Minute, "the learner is taken out", func() bool {
			s := l.Status()
			if _, in := c.seat(serverID(learner)); !in {
				return true
			}
			if !s.ChangePending || s.Ready {
				t.Fatalf("with a learner on its way: change pending %v, ready %v", s.ChangePending, s.Ready)
			}
			return false
		})
		w.within(5*time.Second, "all ready again", w.allReady)

		w.isolate(cut)
		gone := w.procs[other].raftID()
		commit(t, c.raft.RemoveServer(gone, 0, time.Second))
		knows(false, gone, slot(0), slot(3), slot(4))
		w.stays(time.Second, slot(0), slot(3), slot(4))
		w.net.HealAll()
		w.within(3*time.Second, "the four are ready", func() bool {
			return w.ready(slot(0)) && w.ready(cut) && w.ready(slot(3)) && w.ready(slot(4))
		})
	})
}

// A leader that is to be taken out hands leadership over, and its successor does it.
func TestRemovingTheLeader(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		old := w.led()
		if no := w.remove(old.slotNow()); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.within(5*time.Second, "it knows", func() bool {
			r := old.reg.now()
			return old.Status().Role == "removed" && !r.Active && !r.Leading
		})
		if table := w.led().consensus.Load().table(); len(table) != 2 {
			t.Errorf("%d members after one of three was removed: %v", len(table), table)
		}
		w.mustCommit(2 * time.Second)
	})
}

// What `members replace` refuses, and that nothing is left of one that ran out of time.
func TestRefusalsOfReplace(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		next := (l.slotNow() + 1) % 3
		dead := (next + 1) % 3
		w.kill(dead)
		inVain := func(c *Config) { // it asks nobody else to be taken in
			c.Members[1] = w.members[dead]
			c.Members[0], c.Members[next] = c.Members[next], c.Members[0]
		}
		defer w.stranger("10.0.1.8:5225", inVain)()
		for _, c := range []struct {
			slot         int
			address, why string
		}{
			{-1, "10.0.1.9:5225", "must be in 0..2"}, {3, "10.0.1.9:5225", "must be in 0..2"}, {next, "10.0.1.9", "want host:port"},
			{next, w.members[dead], "already"}, {next, "10.0.1.9:5225", "no node responds"},
			{next, "10.0.1.8:5225", "is not yet a voter"},
		} {
			r := l.answer(&peers.Question{Op: peers.OpReplace, Slot: c.slot, Address: c.address})
			if r.Retry || !strings.Contains(r.Error, c.why) {
				t.Errorf("replace %d %s: got %q, again %v; want %q", c.slot, c.address, r.Error, r.Retry, c.why)
			}
		}
		started := make(chan func(), 1)
		time.AfterFunc(w.led().newcomerAnswers()/2, func() { started <- w.stranger("10.0.1.7:5225", inVain) })
		r := l.answer(&peers.Question{Op: peers.OpReplace, Slot: next, Address: "10.0.1.7:5225"})
		if !strings.Contains(r.Error, "is not yet a voter") {
			t.Errorf("replace by a node that is just being started: got %q", r.Error)
		}
		(<-started)()
		l.membership.mu.Lock()
		defer l.membership.mu.Unlock()
		if len(l.membership.replacing) != 0 {
			t.Errorf("still to be replaced: %v", l.membership.replacing)
		}
	})
}

// pretender is at a host's peer address whoever is meant, answers what he is told to have applied, and takes no part in Raft.
func (w *world) pretender(host string, applied func() uint64) *peers.Port {
	w.t.Helper()
	port, err := peers.Listen(w.net.Host(host), host+":6225", peers.PortConfig{
		Token:   peerToken,
		Judge:   func(p *peers.Preface) peers.Verdict { return peers.Verdict{Code: peers.Welcome, Own: p.Meant} },
		Answer:  func(*peers.Question) *peers.Reply { return &peers.Reply{Applied: applied()} },
		Raft:    func(c net.Conn) { c.Close() },
		Refused: func(net.Addr, peers.Preface, error) {},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	port.Serve()
	return port
}

// Who asks for a slot that nobody has: one at a time, with a list of as many members as the cluster has, and only for as
// long as it asks.
func TestWhoAsksForAFreeSlot(t *testing.T) {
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
		g := &l.membership
		ask := func(client string, listed int) *peers.Reply {
			peer, _ := peers.PeerAddress(client, 1000)
			return l.answer(&peers.Question{
				Op: peers.OpJoin, Reads: 255, Join: &peers.Member{Slot: free, Client: client, Peer: peer, Inc: peers.NewIncarnation()}, Members: make([]string, listed),
			})
		}
		var ports []*peers.Port
		for _, host := range []string{"10.0.1.1", "10.0.1.2"} {
			ports = append(ports, w.pretender(host, func() uint64 { return 0 }))
		}
		g.changing.Lock() // nobody is taken in meanwhile
		if r := ask("10.0.1.1:5225", 5); !strings.Contains(r.Error, "is not a member") {
			t.Errorf("with a list of five: %q", r.Error)
		}
		if r := ask("10.0.1.1:5225", 3); r.Error != "" || r.Hello == nil || r.Hello.Slot != free {
			t.Errorf("the first: %+v", r)
		}
		if r := ask("10.0.1.2:5225", 3); !r.Retry || !strings.Contains(r.Error, "requesting slot") {
			t.Errorf("the second: %q, again %v", r.Error, r.Retry)
		}
		g.mu.Lock()
		j := g.joiners[free]
		j.asked = j.asked.Add(-l.joinerStays() - time.Millisecond)
		g.joiners[free] = j
		g.mu.Unlock()
		if r := ask("10.0.1.2:5225", 3); r.Error != "" {
			t.Errorf("when the first asks no longer: %q", r.Error)
		}
		for _, p := range ports {
			p.Cut()
			p.Wait()
		}
		g.changing.Unlock()
		// It is not there any more. It is tried, and then forgotten.
		wait(5 * l.joinerStays())
		for range 1000 {
			if table := l.consensus.Load().table(); len(table) != 2 {
				t.Fatalf("one that asks no longer is tried again: %v", table)
			}
			wait(5 * time.Millisecond)
		}
	})
}

// CLUSTER.md: a learner is made a voter when it has applied what the leader had committed, not before.
func TestALearnerThatLags(t *testing.T) {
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
		c := l.consensus.Load()
		learner := peers.Member{Slot: free, Client: "10.0.9.9:5225", Peer: "10.0.9.9:6225", Inc: peers.NewIncarnation()}
		var applied atomic.Uint64
		port := w.pretender("10.0.9.9", applied.Load)
		defer port.Wait()
		defer port.Cut()
		suffrage := func() raft.ServerSuffrage {
			if r := l.answer(&peers.Question{Op: peers.OpJoin, Reads: 255, Join: &learner, Members: w.members}); r.Error != "" {
				t.Fatalf("join: %s", r.Error)
			}
			s, in := c.seat(serverID(learner))
			if !in {
				return -1
			}
			return s.Suffrage
		}
		applied.Store(c.raft.CommitIndex() - 1)
		w.within(time.Second, "it is a learner", func() bool { return suffrage() == raft.Nonvoter })
		for end := time.Now().Add(time.Second); time.Now().Before(end); wait(5 * time.Millisecond) {
			if got := suffrage(); got != raft.Nonvoter {
				t.Fatalf("it lags, and is a %v", got)
			}
		}
		applied.Store(c.raft.CommitIndex())
		w.within(time.Second, "it is a voter", func() bool { return suffrage() == raft.Voter })
	})
}

// A leader that is cut off and does not know it tells no member that it is none.
func TestACutOffLeaderRemovesNobody(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		if r := l.answer(&peers.Question{Op: peers.OpIsMember, Inc: peers.NewIncarnation()}); r.Error != "" || r.Yes {
			t.Errorf("a leader, of one that is no member: %+v", r)
		}
		w.isolate(l.slotNow())
		if r := l.answer(&peers.Question{Op: peers.OpIsMember, Inc: peers.NewIncarnation()}); r.Error == "" || !r.Retry {
			t.Errorf("a leader that is cut off, of one that it does not know: %+v; want to be asked again", r)
		}
	})
}

// CLUSTER.md: who took a second or more to answer has not caught up, and who is silent for a moment is not gone.
func TestWhatALeaderSees(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(_ int, c *Config) { c.Election = 4 * time.Second }
		w.startAll()
		defer w.stopAll()
		w.form()
		w.within(time.Minute, "all ready", w.allReady)
		l := w.led()
		slot := (l.slotNow() + 1) % 3
		look := func() (s seat) {
			t.Helper()
			v, err := l.probe(l.consensus.Load())
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range v.seats {
				if s.Slot == slot {
					return s
				}
			}
			t.Fatal("it is no member")
			return s
		}
		w.isolate(slot)
		time.AfterFunc(caughtUpWithin+time.Millisecond, w.net.HealAll)
		if s := look(); !s.live || s.caughtUp {
			t.Errorf("after more than %v: lives %v, caught up %v; want true, false", caughtUpWithin, s.live, s.caughtUp)
		}
		if s := look(); !s.live || !s.caughtUp {
			t.Errorf("at once: lives %v, caught up %v; want both", s.live, s.caughtUp)
		}
		w.isolate(slot)
		if s := look(); s.live || s.gone {
			t.Errorf("silent for a moment: lives %v, gone %v; want neither", s.live, s.gone)
		}
		wait(l.goneAfter())
		if s := look(); s.live || !s.gone {
			t.Errorf("silent for long: lives %v, gone %v; want false, true", s.live, s.gone)
		}
		l.membership.mu.Lock()
		clear(l.membership.sights) // as a new leader, who has not asked it yet
		l.membership.mu.Unlock()
		if s := look(); s.live || s.gone {
			t.Errorf("silent when first asked: lives %v, gone %v; want neither", s.live, s.gone)
		}
	})
}

// A process that starts anew at once need not wait until its former life counts as gone, and nobody waits for that one.
func TestANextLifeComesInAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		slot := (l.slotNow() + 1) % 3
		w.kill(slot)
		w.mustCommit(time.Second) // it is missed
		p := w.start(slot)
		learner := false
		w.within(l.goneAfter()/2, "all ready again", func() bool {
			c := p.consensus.Load()
			if c == nil || w.allReady() {
				return c != nil
			}
			if s := p.Status(); s.Role == "learner" {
				learner = true
			}
			active := p.reg.now().Active
			if seat, in := c.seat(p.raftID()); active && (!in || seat.Suffrage != raft.Voter) {
				t.Fatal("it is active, and has no vote yet")
			}
			return false
		})
		if !learner {
			t.Error("it was never said to be a learner")
		}
		synctest.Wait()
		b := l.consensus.Load().back
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.waiting) != 0 {
			t.Errorf("replication still waits for one that was taken out: %v", b.waiting)
		}
	})
}

// A connection for Raft is taken from a member of the own cluster that means this very incarnation, and from nobody else.
func TestWhoseConnectionsAreTaken(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		n := w.procs[0].Node
		own, other := n.now.Load().cluster, peers.NewClusterID()
		for _, c := range []struct {
			kind    byte
			cluster peers.ClusterID
			meant   peers.Incarnation
			want    peers.VerdictCode
		}{
			{peers.KindRaft, own, n.inc, peers.Welcome},
			{peers.KindRaft, other, n.inc, peers.OtherCluster}, {peers.KindRaft, peers.ClusterID{}, n.inc, peers.OtherCluster},
			{peers.KindRaft, own, peers.NewIncarnation(), peers.OtherIncarnation}, {peers.KindRaft, own, peers.Incarnation{}, peers.OtherIncarnation},
			{peers.KindAsk, other, peers.Incarnation{}, peers.Welcome}, {peers.KindAsk, own, peers.NewIncarnation(), peers.OtherIncarnation},
		} {
			p := &peers.Preface{Kind: c.kind, Cluster: c.cluster, Meant: c.meant, Own: peers.NewIncarnation()}
			if got := n.judge(p).Code; got != c.want {
				t.Errorf("%c, own cluster %v, meant %v: verdict %d, want %d", c.kind, c.cluster == own, c.meant, got, c.want)
			}
		}
	})
}

// A change of members is pending while it is in the leader's log and not committed, and then until every voter that lives
// has applied it, however far all have applied what was committed before. Here the disk of one takes its time, which holds
// up no heartbeat: of three, one of whom is to go, it is needed to commit, of five it is not.
func TestAChangeIsPendingUntilItIsApplied(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			dir := t.TempDir()
			virtual(t, func(t *testing.T) {
				w := newWorld(t, size)
				w.edit = func(slot int, c *Config) { c.DataDir, c.files = filepath.Join(dir, fmt.Sprint(slot)), newFaultyDisk() }
				defer w.stopAll()
				w.serve()
				l := w.led()
				slow, gone := w.procs[(l.slotNow()+1)%size], w.procs[(l.slotNow()+2)%size]
				free := make(chan struct{})
				let := sync.OnceFunc(func() { close(free) })
				defer let()
				slow.cfg.files.(*faultyDisk).breakWith(func() error { <-free; return nil })
				c := l.consensus.Load()
				f := c.raft.RemoveServer(gone.raftID(), 0, time.Second)
				w.within(100*time.Millisecond, "it is in the leader's log", func() bool {
					_, in := c.seat(gone.raftID())
					return !in
				})
				w.stays(400*time.Millisecond, l.slotNow())
				if committed := c.raft.CommitIndex() >= c.raft.LastIndex(); committed != (size == 5) {
					t.Errorf("all is committed: %v", committed)
				}
				let()
				commit(t, f)
				w.within(3*time.Second, "the others are ready", func() bool {
					for slot, p := range w.procs {
						if p != gone && !w.ready(slot) {
							return false
						}
					}
					return true
				})
			})
		})
	}
}

// What a leader knows of the members holds for one term: a voter that was heard last in an earlier one has only not been asked since.
func TestALeaderForgetsItsTerm(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		if err := w.transfer((l.slotNow() + 1) % 3); err != nil {
			t.Fatalf("transfer: %v", err)
		}
		w.within(time.Second, "another leads", func() bool { return w.leader() != nil && w.leader() != l })
		wait(testElection)
		g := &l.membership
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.sights) != 0 || g.agreed.Load() != 0 {
			t.Errorf("after its term it has seen %v, and agreed on %x", g.sights, g.agreed.Load())
		}
	})
}
