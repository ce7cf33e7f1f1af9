package raftglue

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/peers/memnet"
)

// changeWatch is a log handler that calls begun, if any, as Raft begins a change of members, and made when a leader
// has made one.
type changeWatch struct {
	slog.Handler
	begun, made func()
}

func (h *changeWatch) Enabled(context.Context, slog.Level) bool { return true }

func (h *changeWatch) Handle(_ context.Context, r slog.Record) error {
	switch {
	case r.Message == "membership changed" && r.Level == slog.LevelInfo:
		h.made()
	case r.Message == "raft: updating configuration" && h.begun != nil:
		h.begun()
	}
	return nil
}

// While a member that lives is replaced, the cluster bears the loss of its leader, at any of the changes.
func TestALeaderFallsWhileAMemberIsReplaced(t *testing.T) {
	t.Parallel()
	for at := int32(1); at <= 3; at++ {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				var changes atomic.Int32
				fallen := make(chan int, 1)
				w.edit = func(slot int, c *Config) {
					host := c.net.(*memnet.Host)
					c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {
						if changes.Add(1) == at {
							host.Crash()
							fallen <- slot
						}
					}})
				}
				defer w.stopAll()
				w.serve()
				w.mustCommit(time.Second)
				slot := (w.led().slotNow() + 1) % 3
				old, to := w.procs[slot], fmt.Sprintf("10.0.1.%d:5225", slot)
				defer old.kill(t)
				w.members = slices.Clone(w.members)
				w.members[slot] = to
				w.start(slot)
				procs := append([]*process{old}, w.procs...)
				replaced := make(chan struct{})
				go func() { // ends when the slot has moved
					defer close(replaced)
					w.replace(slot, to, procs)
				}()
				var leader int
				select {
				case leader = <-fallen:
				case <-time.After(time.Minute):
					t.Fatal("the change was never made")
				}
				w.kill(leader)
				w.within(5*time.Second, "a leader", func() bool { return w.leader() != nil || old.reg.now().Leading })
				<-replaced
				w.mustCommit(3 * time.Second)
				w.start(leader)
				w.within(10*time.Second, "all ready again", w.allReady)
				if table := w.led().consensus.Load().table(); len(table) != 3 {
					t.Errorf("%d members: %v", len(table), table)
				}
				w.check()
			})
		})
	}
}

// moving is a world of three in which a slot moves to another host, whose process runs: its old member, and the address.
func moving(w *world, slot int) (old *process, to string) {
	old, to = w.procs[slot], fmt.Sprintf("10.0.1.%d:5225", slot)
	w.members = slices.Clone(w.members)
	w.members[slot] = to
	w.start(slot)
	return old, to
}

// A slot that moves is a change that goes on until it is over: with a learner in the table, and then with two voters in
// that slot, nobody is told that all have agreed.
func TestASlotThatMovesIsNotSettled(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var agreed []bool // as Raft began each change
		w.edit = func(slot int, c *Config) {
			c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {}, begun: func() {
				p := w.procs[slot]
				agreed = append(agreed, p.membership.hasAgreed(p.consensus.Load()))
			}})
		}
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		old, to := moving(w, slot)
		defer old.kill(t)
		w.replace(slot, to, []*process{w.led()})
		if want := []bool{true, false, false}; !slices.Equal(agreed, want) {
			t.Errorf("agreed as it began to add the learner, to make it a voter, to remove the old one: %v, want %v", agreed, want)
		}
	})
}

// The member that is being replaced comes to lead when the new one is a voter. It cannot remove itself, and it need not be
// asked again.
func TestALeaderThatWasReplacedHandsOver(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var changes atomic.Int32
		var transfer func()
		w.edit = func(_ int, c *Config) {
			host := c.net.(*memnet.Host)
			c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {
				switch n := changes.Add(1); {
				case n == 2:
					transfer()
				case n > 10: // it says so again and again, and does not do it
					host.Crash()
				}
			}})
		}
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		l := w.led()
		slot := (l.slotNow() + 1) % 3
		member := w.procs[slot].self()
		transfer = func() {
			if err := l.await(l.consensus.Load().raft.LeadershipTransferToServer(serverID(member), serverAddress(member))); err != nil {
				t.Errorf("transfer to the member that is replaced: %v", err)
			}
		}
		old, to := moving(w, slot)
		defer old.kill(t)
		_ = l.answer(&peers.Question{Op: peers.OpReplace, Slot: slot, Address: to}) // of a leader that is deposed meanwhile
		w.within(10*time.Second, "it has handed over, and is gone", func() bool {
			return w.leader() != nil && old.Status().Role == "removed"
		})
		if table := w.led().consensus.Load().table(); len(table) != 3 {
			t.Errorf("%d members: %v", len(table), table)
		}
		w.within(5*time.Second, "all ready again", w.allReady)
		w.mustCommit(time.Second)
		w.check()
	})
}

// `members remove` of a slot that has two voters takes out the older one, and spares its successor.
func TestRemovingASlotWithTwoVoters(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := formedWorld(t, 3)
		defer w.stopAll()
		l := w.led()
		c, g := l.consensus.Load(), &l.membership
		slot := (l.slotNow() + 1) % 3
		c.leading.Store(false) // so that no change of members is made by itself
		g.mu.Lock()
		g.replacing[slot] = fmt.Sprintf("10.0.1.%d:5225", slot)
		g.mu.Unlock()
		old, _ := moving(w, slot)
		defer old.kill(t)
		p := w.procs[slot]
		w.within(3*time.Second, "it is part of the cluster", func() bool { return p.consensus.Load() != nil })
		m := p.self()
		commit(t, c.raft.AddNonvoter(serverID(m), serverAddress(m), 0, time.Second))
		commit(t, c.raft.AddVoter(serverID(m), serverAddress(m), 0, time.Second))
		var r *peers.Reply
		w.within(time.Second, "an answer that is not about a pending change", func() bool {
			r = l.answer(&peers.Question{Op: peers.OpRemove, Slot: slot, Inc: old.inc})
			return !strings.Contains(r.Error, "pending")
		})
		if r.Error != "" {
			t.Errorf("remove: %q", r.Error)
		}
		if _, in := c.seat(old.raftID()); in {
			t.Error("the one that was replaced is still a member")
		}
		if s, in := c.seat(serverID(m)); !in || s.Suffrage != raft.Voter {
			t.Error("the one that replaced it was removed as well")
		}
		c.leading.Store(true)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.mustCommit(time.Second)
	})
}

// stranger starts a node that knows nothing of this cluster; what is returned stops it.
func (w *world) stranger(client string, edit ...func(*Config)) (stop func()) {
	w.t.Helper()
	c, host, reg := w.config(0, client)
	c.Members = []string{client, "10.0.6.1:5225", "10.0.6.2:5225"}
	for _, f := range edit {
		f(&c)
	}
	n, err := Start(c)
	if err != nil {
		w.t.Fatal(err)
	}
	return func() { (&process{n, reg, host}).kill(w.t) }
}

// TestNobodyIsThereToTakeASlot: the command says so within two seconds, and whoever leads goes on leading, also where the
// slot is his own.
func TestNobodyIsThereToTakeASlot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		l := w.led()
		before := l.Status()
		other := newWorld(t, 3)
		other.net, other.members = w.net, []string{"10.0.7.0:5225", "10.0.7.2:5225", "10.0.7.3:5225"}
		other.startAll()
		defer other.stopAll()
		other.form()
		defer w.stranger("10.0.7.1:5225", func(c *Config) { c.Reads = 1 })()
		defer w.stranger("10.0.7.4:5225")()
		for slot := range w.procs {
			// order does not matter: nothing is changed
			for address, says := range map[string]string{
				"10.0.8.0:5225": "no node responds", "10.0.7.0:5225": "is part of cluster", "10.0.7.1:5225": "upgrade that node",
				"10.0.7.4:5225": "names no member of this cluster",
			} {
				began := time.Now()
				err := w.operator(w.members).Replace(slot, address)
				if took := time.Since(began); err == nil || !strings.Contains(err.Error(), says) || took > 2*time.Second {
					t.Errorf("slot %d to %s: %v after %v; want %q within 2 s", slot, address, err, took, says)
				}
			}
		}
		// A slot that cannot be spared is refused before its leader hands over.
		w.kill((l.slotNow() + 1) % 3)
		w.within(3*time.Second, "the leader misses it", func() bool {
			s := l.Status()
			return slices.ContainsFunc(s.Members, func(m peers.MemberStatus) bool { return m.Seen && !m.Live })
		})
		if err := w.operator(w.members).Remove(l.slotNow()); err == nil || !strings.Contains(err.Error(), "too few") {
			t.Errorf("removing one of two: %v", err)
		}
		if s := l.Status(); s.Role != "leader" || s.Term != before.Term || w.leader() != l {
			t.Errorf("%s in term %d, want still leader in term %d", s.Role, s.Term, before.Term)
		}
	})
}

// A leader whose own slot is to move hands over first. Whoever gives the command twice, or whose next leader takes long to answer, does
// not lose the process: a transfer that is only slow is not one that hangs.
func TestASlowTransferIsNoFailure(t *testing.T) {
	t.Parallel()
	for _, commands := range []int{1, 2} {
		t.Run(fmt.Sprint(commands), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				defer w.stopAll()
				w.serve()
				l := w.led()
				slot, c := l.slotNow(), l.consensus.Load()
				old, to := moving(w, slot)
				defer old.kill(t)
				links := func(cut bool) {
					for other := range w.procs {
						if other != slot {
							w.net.Set(hostOf(slot), hostOf(other), cut)
						}
					}
				}
				links(true)
				replies := make(chan *peers.Reply, commands)
				for range commands {
					go func() { replies <- l.answer(&peers.Question{Op: peers.OpReplace, Slot: slot, Address: to}) }() // ends below
				}
				var target string
				w.within(testElection/2, "a transfer", func() bool {
					id := c.handedTo.Load()
					if id != nil {
						target, _, _ = strings.Cut(string(*id), "@")
					}
					return id != nil
				})
				links(false)
				w.net.Cut(hostOf(slot), hostOf(int(target[0]-'0'))) // the third member keeps the leader in office
				for range commands {
					if r := <-replies; !strings.Contains(r.Error, "retry") {
						t.Errorf("answered %q", r.Error)
					}
				}
				if err := l.failure.Load(); err != nil {
					t.Errorf("the leader has failed: %v", *err)
				}
				w.net.HealAll()
				w.within(time.Minute, "the slot moves when all answer again", func() bool {
					return w.operator(w.members).Replace(slot, to) == nil
				})
			})
		})
	}
}

// The seat of a member that has died does not count for who is to have the slot at the same address.
func TestADeadMemberDoesNotReplaceItself(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		for slot, address := range w.members {
			if err := w.operator(w.members).Replace(slot, address); err != nil {
				t.Errorf("slot %d has that address, and lives: %v", slot, err)
			}
		}
		slot := (w.led().slotNow() + 1) % 3
		w.kill(slot)
		if err := w.operator(w.members).Replace(slot, w.members[slot]); err == nil || !strings.Contains(err.Error(), "no node responds") {
			t.Errorf("nobody is there: %v", err)
		}
		next := w.start(slot)
		if err := w.operator(w.members).Replace(slot, w.members[slot]); err != nil {
			t.Errorf("its next life: %v", err)
		}
		if s, in := w.led().consensus.Load().seat(next.raftID()); !in || s.Suffrage != raft.Voter {
			t.Errorf("the command has ended, and the next life has no vote: %+v", s)
		}
	})
}

// Who is to have a slot falls when it has its vote, and comes back: the command ends when its next life has the slot.
func TestANewcomerFallsWhileItTakesASlot(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var changes atomic.Int32
		voted := make(chan struct{})
		w.edit = func(_ int, c *Config) {
			c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {
				if changes.Add(1) == 2 {
					close(voted)
				}
			}})
		}
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		old, to := moving(w, slot)
		defer old.kill(t)
		began, replaced := time.Now(), make(chan error, 1)
		go func() { replaced <- w.operator(w.members).Replace(slot, to) }() // ends when the slot has moved
		<-voted
		w.kill(slot)
		w.start(slot)
		if err, took := <-replaced, time.Since(began); err != nil || took > 15*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// A command that ends between two changes leaves a learner beside the member that it was to replace. No member is ready then, so the
// learner goes, and comes back when the command is given again.
func TestAReplacementThatWasGivenUp(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var givesUp atomic.Pointer[Node] // after each change
		w.edit = func(_ int, c *Config) {
			c.Log = slog.New(&changeWatch{Handler: slog.DiscardHandler, made: func() {
				if n := givesUp.Load(); n != nil {
					n.membership.mu.Lock()
					defer n.membership.mu.Unlock()
					clear(n.membership.replacing)
				}
			}})
		}
		defer w.stopAll()
		w.serve()
		l := w.led()
		g, slot := &l.membership, (l.slotNow()+1)%3
		givesUp.Store(l.Node)
		old, to := moving(w, slot)
		defer old.kill(t)
		g.mu.Lock()
		g.replacing[slot] = to
		g.mu.Unlock()
		w.within(5*time.Second, "a learner beside the voter", func() bool { return len(l.consensus.Load().table()) == 4 })
		w.within(2*replaceLasts, "the old members are ready", func() bool {
			ready, _ := old.Ready()
			return ready && w.ready(l.slotNow()) && w.ready(3-slot-l.slotNow())
		})
		givesUp.Store(nil)
		if err := w.operator(w.members).Replace(slot, to); err != nil {
			t.Errorf("given again: %v", err)
		}
		w.within(5*time.Second, "all ready", w.allReady)
	})
}
