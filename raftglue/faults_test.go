package raftglue

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func (w *world) isolate(slot int) {
	for other := range w.procs {
		if other != slot {
			w.net.Cut(hostOf(slot), hostOf(other))
			w.net.Cut(hostOf(other), hostOf(slot))
		}
	}
}

// amnesia is the scenario of CLUSTER.md, "Identity": a follower lags, the leader is cut off with a record that the
// other follower has acknowledged, and that one starts anew, empty, on its old address. It says whether the two then
// have a leader of their own, who knows nothing of the record.
func amnesia(t *testing.T, edit func(int, *Config)) (twoLeaders bool) {
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = edit
		defer w.stopAll()
		w.serve()
		l := w.led().slotNow()
		lags, restarts := (l+1)%3, (l+2)%3
		w.isolate(lags)
		if err := w.procs[l].propose("granted", time.Second); err != nil {
			t.Fatalf("proposing: %v", err)
		}
		w.isolate(l)
		w.kill(restarts)
		w.net.Set(hostOf(lags), hostOf(restarts), false)
		w.net.Set(hostOf(restarts), hostOf(lags), false)
		p := w.start(restarts)
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); wait(10 * time.Millisecond) {
			for _, q := range []*process{p, w.procs[lags]} {
				if q.reg.now().Leading && q.propose("granted again", time.Second) == nil {
					twoLeaders = true
					return
				}
			}
		}
		if ok, why := p.Ready(); ok {
			t.Errorf("the empty process says that it is ready (%s)", why)
		}
		// Healed, the cluster goes on with the record, and takes the empty process in.
		w.net.HealAll()
		w.acked = append(w.acked, "granted")
		w.mustCommit(2 * time.Second)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.check()
	})
	return twoLeaders
}

func TestAnEmptyProcessHasNoVote(t *testing.T) {
	t.Parallel()
	if amnesia(t, nil) {
		t.Fatal("an empty process on the old address voted as the dead voter: two leaders")
	}
}

// TestTheFaultOfTakingAnyIncarnation shows that the scenario above notices what it is there for: a node that takes every
// connection to its address for meant, and so votes as the one that died there.
func TestTheFaultOfTakingAnyIncarnation(t *testing.T) {
	t.Parallel()
	naive := func(n *Node, p *peers.Preface) peers.Verdict {
		meant := p.Meant
		p.Meant = n.inc
		if p.Kind != peers.KindRaft {
			return n.judge(p)
		}
		n.mu.Lock()
		if !n.formation.formed && n.formation.promised == nil {
			if n.formation.join(p.Cluster, n.formation.slot, 3, peers.Terms{FirstToken: 1}) == nil {
				n.enter(nil)
			}
		}
		n.mu.Unlock()
		v := n.judge(p)
		v.Own = meant
		return v
	}
	if !amnesia(t, func(_ int, c *Config) { c.judge = naive }) {
		t.Fatal("without the check of incarnations there were no two leaders: the scenario proves nothing")
	}
}

// lockedLog is what a node has logged.
type lockedLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedLog) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.b.Reset()
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func TestAMajorityThatLostItsMemory(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		logs := make([]lockedLog, 3)
		w.edit = func(slot int, c *Config) { c.Log = slog.New(slog.NewTextHandler(&logs[slot], nil)) }
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		survivor := w.led().slotNow()
		for slot := range logs { // what was said while they formed
			logs[slot].forget()
		}
		for slot := range w.procs {
			if slot != survivor {
				w.kill(slot)
			}
		}
		for slot := range w.procs {
			if slot != survivor {
				w.start(slot)
			}
		}
		wait(time.Second) // not yet time to speak of it
		for slot, p := range w.procs {
			if ok, why := p.Ready(); ok || strings.Contains(why, "--first-token") {
				t.Errorf("slot %d, after a second: ready %v, %q", slot, ok, why)
			}
		}
		wait(20 * time.Second)
		for slot, p := range w.procs {
			if r := p.reg.now(); r.Leading {
				t.Errorf("slot %d leads", slot)
			}
			ok, why := p.Ready()
			if ok || !strings.Contains(why, "--first-token") {
				t.Errorf("slot %d: ready %v, %q; want the way to a new cluster", slot, ok, why)
			}
			if n := strings.Count(logs[slot].String(), "--first-token"); n != 1 {
				t.Errorf("slot %d: the log says %d times how to form a new cluster, want once: %s", slot, n, logs[slot].String())
			}
			if err := p.propose("never", time.Second); err != errRefused {
				t.Errorf("slot %d: proposing: %v", slot, err)
			}
		}
		if _, err := w.procs[(survivor+1)%3].form(100, nil); err == nil {
			t.Error("init formed a cluster although a member of one lives")
		}
		// What the advice says: stop all, start all, init.
		w.stopAll()
		w.startAll()
		wait(time.Second)
		if _, why := w.procs[1].Ready(); !strings.Contains(why, "--first-token auto --grace SECONDS") {
			t.Errorf("all were started again: %q; want both numbers named", why)
		}
		if _, err := w.procs[1].form(100, nil); err != nil {
			t.Fatalf("init of the new cluster: %v", err)
		}
		w.within(3*time.Second, "all ready", w.allReady)
		for slot, p := range w.procs {
			if first, grace := p.Terms(); first != 100 || grace != 250*time.Second {
				t.Errorf("slot %d: first token %d, grace %v", slot, first, grace)
			}
		}
	})
}

// TestANewLeaderTellsWhoIsDead: also of a member that it has never heard, such as the leader before it.
func TestANewLeaderTellsWhoIsDead(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		first := w.led()
		dead := first.slotNow()
		w.kill(dead)
		w.within(5*time.Second, "a new leader", func() bool { return w.leader() != nil })
		wait(2 * time.Second)
		for _, m := range w.led().Status().Members {
			if !m.Seen || m.Live == (m.Slot == dead) || m.Slot == dead && m.SinceAnswer != -1 {
				t.Errorf("slot %d is dead, and the leader says %+v", dead, m)
			}
		}
		// In the next term it knows nothing of whom it has not asked in that term.
		g := &w.led().membership
		g.lost()
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.sights) != 0 {
			t.Errorf("after the term: %v", g.sights)
		}
	})
}

func TestAHealedFollowerCatchesUpAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		w.isolate(slot)
		for range 120 {
			w.mustCommit(time.Second)
			wait(500 * time.Millisecond)
		}
		w.net.HealAll()
		start := time.Now()
		w.within(5*time.Second, "caught up", func() bool { return len(w.procs[slot].reg.all()) == len(w.acked) })
		if took := time.Since(start); took > time.Second {
			t.Errorf("catching up after a minute's isolation took %v", took)
		}
		w.check()
	})
}

func TestAPausedLeaderHasHeardFromNobody(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		l := w.led()
		c := l.consensus.Load()
		w.mustCommit(time.Second)
		if !l.HeardMajority() {
			t.Error("the leader has committed, and says that it has heard from no majority")
		}
		// It leads, as it believes, and what it heard last is an answer to what it sent longer ago than its lease.
		latest := c.heard.majority.Load()
		c.heard.majority.Store(int64(time.Since(c.heard.base) - testElection - time.Millisecond))
		if l.HeardMajority() {
			t.Error("a leader that was stopped for longer than its lease says that it has heard from a majority")
		}
		c.heard.majority.Store(latest)
		w.isolate(l.slotNow())
		wait(testElection + time.Millisecond)
		if l.HeardMajority() {
			t.Error("cut off for longer than its lease, the leader says that it has heard from a majority")
		}
		w.within(time.Second, "it leads no longer", func() bool { return !l.reg.now().Leading })
		w.mustCommit(2 * time.Second)
		w.net.HealAll()
		w.within(2*time.Second, "the old leader knows the new one", func() bool { return l.reg.now().Leader.Known })
		w.check()
	})
}

func TestTransfer(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		for range 10 {
			l := w.led()
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			err := l.Transfer(ctx)
			cancel()
			if err != nil {
				t.Fatalf("transfer: %v", err)
			}
			w.within(100*time.Millisecond, "another leads", func() bool { n := w.leader(); return n != nil && n != l })
			w.mustCommit(time.Second)
		}
		// Ten terms in a row have raised the election timeouts above the limit below.
		w.within(time.Second, "the timeouts are restored", w.noneBacksOff)
		// Cut off from all, it cannot hand over, and must not go on as a leader either.
		l := w.led()
		w.isolate(l.slotNow())
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		if err := l.Transfer(ctx); err == nil {
			t.Error("a leader that reaches nobody handed over")
		}
		select {
		case <-l.Failed():
		case <-time.After(time.Second):
			t.Error("a leader whose transfer failed goes on")
		}
		w.mustCommit(2 * time.Second)
		w.check()
	})
}

// A leader hands over to a voter that lives, whichever are dead and however quiet the cluster: an election would cost its
// clients some hundred milliseconds.
func TestATransferPassesTheDeadBy(t *testing.T) {
	t.Parallel()
	for dead := range 4 { // by their places behind the leader's slot
		t.Run(fmt.Sprint(dead), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 5)
				defer w.stopAll()
				w.serve()
				w.mustCommit(time.Second)
				l := w.led()
				for _, n := range []int{dead, (dead + 1) % 4} {
					w.kill((l.slotNow() + 1 + n) % 5)
				}
				wait(testElection)
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				if err := l.Transfer(ctx); err != nil {
					t.Fatalf("transfer: %v\n%s", err, w.describe())
				}
				w.within(100*time.Millisecond, "another leads", func() bool { n := w.leader(); return n != nil && n != l })
				w.mustCommit(time.Second)
				w.check()
			})
		})
	}
}

func TestReplacingAndRemovingMembers(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		w.mustCommit(time.Second)
		// Every slot moves to another host, one after the other, the leader's too, while all live.
		for slot := range 3 {
			old := w.procs[slot]
			to := fmt.Sprintf("10.0.1.%d:5225", slot)
			w.members[slot] = to
			p := w.start(slot)
			w.replace(slot, to, append([]*process{old}, w.procs...))
			w.within(3*time.Second, "the new one is ready", func() bool { ok, _ := p.Ready(); return ok })
			w.within(10*time.Second, "the old one knows", func() bool {
				ok, why := old.Ready()
				return !ok && strings.Contains(why, "removed") && old.Status().Role == "removed"
			})
			old.kill(t)
			w.mustCommit(2 * time.Second)
			w.check()
		}
		// Taken out by hand: two remain, and may not become one.
		gone := (w.led().slotNow() + 1) % 3
		last := (w.led().slotNow() + 2) % 3
		if no := w.remove(gone); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.kill(gone)
		w.mustCommit(time.Second)
		if no := w.remove(last); !strings.Contains(no, "too few") {
			t.Errorf("removing the second of three: %q", no)
		}
		w.start(gone)
		w.within(5*time.Second, "all ready again", w.allReady)
		if no := w.remove(4); !strings.Contains(no, "slot 4 is empty") {
			t.Errorf("removing nobody: %q", no)
		}
		w.check()
	})
}

// A member that is taken out before it has looked round once does not ask to be taken in again.
func TestRemovedAtOnce(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll()
		defer w.stopAll()
		wait(time.Second)
		w.form()
		w.within(3*time.Second, "a leader", func() bool { return w.leader() != nil })
		gone := (w.led().slotNow() + 1) % 3
		// It still asked to be taken in when it was part of the cluster already.
		p := w.procs[gone]
		for _, s := range w.led().consensus.Load().table() {
			if s.Inc == p.inc {
				if r := w.led().answer(&peers.Question{Op: peers.OpJoin, Reads: 255, Join: &s, Members: w.members}); r.Error != "" {
					t.Fatalf("join: %s", r.Error)
				}
			}
		}
		if no := w.remove(gone); no != "" {
			t.Fatalf("remove: %s", no)
		}
		w.within(5*time.Second, "it knows", func() bool { return w.procs[gone].Status().Role == "removed" })
		wait(5 * time.Second)
		if table := w.led().consensus.Load().table(); len(table) != 2 {
			t.Errorf("%d members after one of three was removed: %v", len(table), table)
		}
	})
}

// remove asks the leader to take a slot's member out, again while it says so, and returns its refusal.
func (w *world) remove(slot int) (no string) {
	var inc peers.Incarnation
	for range 100 {
		if l := w.leader(); l != nil {
			members := l.consensus.Load().table()
			if i := slices.IndexFunc(members, func(m peers.Member) bool { return m.Slot == slot }); i >= 0 {
				inc = cmp.Or(inc, members[i].Inc)
			}
			r := l.answer(&peers.Question{Op: peers.OpRemove, Slot: slot, Inc: inc})
			if no = r.Error; !r.Retry {
				return no
			}
		}
		wait(20 * time.Millisecond)
	}
	return no
}

// replace asks as the command line does: whoever leads, again when told so.
func (w *world) replace(slot int, to string, procs []*process) {
	w.t.Helper()
	var last string
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); wait(20 * time.Millisecond) {
		for _, p := range procs {
			if p == nil {
				continue
			}
			r := p.answer(&peers.Question{Op: peers.OpReplace, Slot: slot, Address: to})
			if r.Error == "" {
				return
			}
			last = r.Error
		}
	}
	w.t.Fatalf("replace %d %s: %s", slot, to, last)
}

func TestAStrangerIsNotTakenIn(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		old := w.members
		w.members = []string{old[0], "10.0.9.9:5225", old[2]}
		c, host, reg := w.config(1, "10.0.9.9:5225")
		w.members = old
		n, err := Start(c)
		if err != nil {
			t.Fatal(err)
		}
		p := &process{n, reg, host}
		defer p.kill(t)
		w.within(5*time.Second, "it says why", func() bool {
			_, why := p.Ready()
			return strings.Contains(why, "members replace")
		})
		// In the wrong order: its own place contradicts the table.
		w.kill(1)
		w.members = []string{old[1], old[0], old[2]}
		c, host, reg = w.config(0, old[1])
		w.members = old
		n, err = Start(c)
		if err != nil {
			t.Fatal(err)
		}
		q := &process{n, reg, host}
		defer q.kill(t)
		w.within(5*time.Second, "it says why", func() bool {
			_, why := q.Ready()
			return strings.Contains(why, "but its CLUSTER setting has")
		})
		w.mustCommit(time.Second)
	})
}
