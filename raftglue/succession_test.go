package raftglue

import (
	"context"
	"log/slog"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// reasons is a log handler that keeps why leadership changed.
type reasons struct {
	slog.Handler
	mu   sync.Mutex
	said []string
}

func (r *reasons) Enabled(context.Context, slog.Level) bool { return true }

func (r *reasons) Handle(_ context.Context, rec slog.Record) error {
	rec.Attrs(func(a slog.Attr) bool {
		if a.Key == "reason" && (rec.Message == "became leader" || rec.Message == "lost leadership") {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.said = append(r.said, rec.Message+": "+a.Value.String())
		}
		return true
	})
	return nil
}

func (r *reasons) last() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.said) == 0 {
		return ""
	}
	return r.said[len(r.said)-1]
}

// TestWhyTheLeaderChanged: the old leader and the new one say who was not heard, and for how long.
func TestWhyTheLeaderChanged(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		logs := make([]*reasons, 3)
		w.edit = func(slot int, c *Config) {
			logs[slot] = &reasons{Handler: slog.DiscardHandler}
			c.Log = slog.New(logs[slot])
		}
		defer w.stopAll()
		w.serve()
		says := func(slot int, want string) {
			t.Helper()
			end := time.Now().Add(3 * time.Second)
			for ok := regexp.MustCompile(want); !ok.MatchString(logs[slot].last()); wait(5 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("slot %d said %q; want %q", slot, logs[slot].last(), want)
				}
			}
		}
		first := w.led().slotNow()
		says(first, "^became leader: there was no leader$")

		// It hands over.
		next := (first + 1) % 3
		if err := w.procs[first].handOverTo(next, w); err != nil {
			t.Fatal(err)
		}
		says(first, "^lost leadership: transferred leadership to slot "+string(rune('0'+next))+"$")
		says(next, "^became leader: slot "+string(rune('0'+first))+" transferred leadership$")
		w.within(3*time.Second, "all ready", w.allReady)

		// It is cut off.
		wait(testElection)
		for slot := range w.procs {
			if slot != next {
				w.net.Cut(hostOf(next), hostOf(slot))
				w.net.Cut(hostOf(slot), hostOf(next))
			}
		}
		says(next, `^lost leadership: lost contact with the quorum: slot . last acknowledged a message sent 2..ms ago, slot`)
		w.within(3*time.Second, "another leads", func() bool { l := w.leader(); return l != nil && l != w.procs[next] })
		says(w.led().slotNow(), "^became leader: no heartbeat from slot "+string(rune('0'+next))+` for \d+ms$`)
	})
}

// handOverTo is what transfer does, to one that the test chooses.
func (p *process) handOverTo(slot int, w *world) error {
	to := w.procs[slot].self()
	c := p.consensus.Load()
	id := serverID(to)
	c.handedTo.Store(&id)
	var f raft.Future = c.raft.LeadershipTransferToServer(id, serverAddress(to))
	return p.await(f)
}

// TestLateAnswersEndNoLeadership: for less than the patience of all the members' answers come late, and everybody follows. The
// leader goes on.
func TestLateAnswersEndNoLeadership(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		l := w.led()
		term := l.Status().Term
		for range 20 {
			for slot := range w.procs {
				w.net.Cut(hostOf(slot), hostOf(l.slotNow()))
			}
			wait(3 * testElection / 4)
			if !l.HeardMajority() {
				t.Error("answers are late by less than the lease, and no majority is heard")
			}
			w.net.HealAll()
			wait(testElection / 4)
			if s := l.Status(); s.Role != "leader" || s.Term != term || !l.HeardMajority() {
				t.Fatalf("a %s in term %d, a majority heard: %v; want the leader in term %d\n%s", s.Role, s.Term, l.HeardMajority(), term, w.describe())
			}
			w.mustCommit(time.Second)
		}
		// Who is never answered gives up.
		for slot := range w.procs {
			w.net.Cut(hostOf(slot), hostOf(l.slotNow()))
		}
		w.within(3*testElection, "it leads no longer", func() bool { return !l.reg.now().Leading })
	})
}

// TestTheLastMoment: Raft looks for answers just before they are read, as after a pause of this process. Now and then the others
// have elected another by then.
func TestTheLastMoment(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll()
		defer w.stopAll()
		w.form()
		ended := 0
		for range 20 {
			w.within(3*time.Second, "somebody leads", func() bool { l := w.leader(); return l != nil && l.HeardMajority() })
			l := w.led()
			term := l.Status().Term
			for slot := range w.procs {
				w.net.Cut(hostOf(slot), hostOf(l.slotNow()))
			}
			wait(testElection + testElection/20)
			w.net.HealAll()
			wait(testElection / 4)
			if s := l.Status(); s.Role != "leader" || s.Term != term {
				ended++
			}
		}
		if ended > 5 {
			t.Errorf("%d of 20 leaders stepped down while answers were on their way", ended)
		}
	})
}
