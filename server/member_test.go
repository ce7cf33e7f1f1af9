package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/raftglue"
)

// outsider is a node whose cluster is not formed: its Raft refuses every record.
func outsider(t *testing.T) *Server {
	t.Helper()
	s, err := Start(trioSettings(t)[0], slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// ARCHITECTURE.md, rules of the log, 4: a refused start entry is tried again, under a number of its own, for as long as
// this is still what the node waits for.
func TestARefusedStartIsTriedAgain(t *testing.T) {
	s := outsider(t)
	m := s.member
	s.decider.call(func() { m.become(raftglue.Role{Leading: true}) })
	stint := func() (n uint64) {
		s.decider.call(func() { n = m.stints })
		return n
	}
	first := stint()
	await(t, "three more starts", func() bool { return stint() >= first+3 })
	s.decider.call(func() {
		was := m.stints
		if m.beginAgain(locktable.Proposer{Stint: was - 1}); m.stints != was {
			t.Error("the refusal of an earlier start began one more")
		}
		m.become(raftglue.Role{})
		if m.beginAgain(locktable.Proposer{Stint: was}); m.stints != was {
			t.Error("a node that leads no longer began a stint")
		}
	})
}

// A record that Raft refuses is decided again, for as long as this node leads; and its stint ends with its leadership.
func TestARefusedRecordIsDecidedAgain(t *testing.T) {
	s := outsider(t) // which is refused everything
	m, d := s.member, s.decider
	leads := false
	d.call(func() {
		m.role.Leading, m.stints = true, 7
		by := locktable.Proposer{Stint: m.stints}
		d.table.Commit(d.now(), d.table.Begin(d.now(), by, locktable.StartTerms{}))
		m.beginAgain(by)
		if m.stints != 7 || !d.table.Leading() {
			t.Errorf("stint %d, leading %v: a refusal that comes late ended the stint", m.stints, d.table.Leading())
			return
		}
		d.table.Acquire(d.now(), &locktable.Acquire{Session: 1, ID: 1, Keys: locktable.KeySet("\x01k"), Lease: time.Minute})
		leads = true
	})
	if !leads {
		return
	}
	await(t, "the grant is proposed three times", func() (thrice bool) {
		d.call(func() { thrice = d.records >= 3 })
		return thrice
	})
	d.call(func() {
		m.become(raftglue.Role{Active: true})
		if d.table.Leading() {
			t.Error("it leads no longer, and its stint goes on")
		}
	})
}

// What a node answers with when it does not lead, and whom it tells its clients to lead: nobody, from when it is elected
// until its stint has begun.
func TestWhoIsSaidToLead(t *testing.T) {
	s := outsider(t)
	m, d := s.member, s.decider
	check := func(when string, want standing, leads bool) {
		t.Helper()
		if d.standing != want || (d.leader != nil) != leads {
			t.Errorf("%s: standing %d, leader %v; want %d, one known: %v", when, d.standing, d.leader, want, leads)
		}
	}
	other := raftglue.LeaderInfo{Known: true, Slot: 1, Addresses: "a:1 b:2 c:3"}
	leading := 0
	d.call(func() {
		m.notice = func(_ *codec.Leader, self bool) {
			if self {
				leading++
			}
		}
		check("at first", inactive, false)
		m.become(raftglue.Role{Active: true, Leader: other})
		check("a voter", follower, true)
		if want := (codec.Leader{Addr: "a:1", Addr03: "b:2", Addr01: "c:3", Slot: 1}); d.leader != nil && *d.leader != want {
			t.Errorf("leader %+v, want %+v", *d.leader, want)
		}
		m.become(raftglue.Role{Active: true, Leading: true})
		if d.leader != nil {
			t.Errorf("elected, and not serving: clients are sent to %+v", *d.leader)
		}
	})
	m.Apply([][]byte{locktable.AppendRecord(nil, &locktable.Record{ // its predecessor's
		By: locktable.Proposer{Stint: 1}, Entries: []locktable.Entry{{Kind: locktable.Start}}, Start: locktable.StartTerms{FirstToken: 1},
	})})
	d.call(func() {
		if leading != 0 {
			t.Error("clients were told that a node leads whose stint has not begun")
		}
		m.become(raftglue.Role{Active: true})
		check("deposed", follower, false)
		m.become(raftglue.Role{Leader: other})
		check("without a vote", inactive, true)
	})
}

// Clients hear of a new leader when its start entry has been applied, or may be in a snapshot; that there is none, at once.
func TestALeaderIsNamedWhenItServes(t *testing.T) {
	m := outsider(t).member
	var said []string
	m.decider.call(func() {
		m.notice = func(l *codec.Leader, _ bool) {
			if l == nil {
				l = &codec.Leader{Addr: "nobody"}
			}
			said = append(said, l.Addr)
		}
	})
	leads := func(name string, inc byte) {
		l := raftglue.LeaderInfo{Known: inc > 0, Addresses: name + " b:2 c:3", Incarnation: [16]byte{inc}}
		m.decider.call(func() { m.become(raftglue.Role{Active: true, Leader: l}) })
	}
	begins := func(inc byte) {
		r := locktable.Record{By: locktable.Proposer{Incarnation: [16]byte{inc}, Stint: 1}, Entries: []locktable.Entry{{Kind: locktable.Start}}}
		if err := m.Apply([][]byte{locktable.AppendRecord(nil, &r)}); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range []struct {
		do   func()
		want string
	}{
		{func() { leads("x", 1) }, ""}, {func() { begins(1) }, "x"},
		{func() { leads("", 0) }, "nobody"}, {func() { leads("x", 1) }, "x"}, // it had only not been heard
		{func() { leads("y", 2) }, ""}, {func() { begins(2) }, "y"},
		{func() { begins(3) }, ""}, {func() { leads("z", 3) }, "z"}, // the log was quicker
		{func() { leads("x", 1) }, ""},
		{func() {
			if err := m.Restore(m.Snapshot()()); err != nil {
				t.Fatal(err)
			}
		}, "x"},
	} {
		said = nil
		if c.do(); strings.Join(said, " ") != c.want {
			t.Errorf("step %d: clients were told %q, want %q", i, said, c.want)
		}
	}
}

// Raft is told of a record or a snapshot that cannot be read: a node that went on would have a state of its own.
func TestALogThatCannotBeRead(t *testing.T) {
	m := outsider(t).member
	if err := m.Apply([][]byte{{255}}); !errors.Is(err, errLog) {
		t.Errorf("a record: %v, want %v", err, errLog)
	}
	if err := m.Restore([]byte{255}); !errors.Is(err, errLog) {
		t.Errorf("a snapshot: %v, want %v", err, errLog)
	}
}

// GUARANTEES.md: a cluster that was formed by `init --first-token` issues no lower token, and during its grace every acquire
// gets the definite no of its wire, from the next leader too, and no node is ready.
func TestGraceOfACluster(t *testing.T) {
	t.Parallel()
	nodes, stop := startTrio(t)
	const first, grace = 1000, 3600
	seconds := uint64(grace)
	peer, err := peers.PeerAddress(nodes[0].settings.Advertise, 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (peers.Admin{Peer: peer}).Init(first, &seconds); err != nil {
		t.Fatal(err)
	}
	leader := leaderOfAll(t, nodes)
	var rest []*Server
	for _, s := range nodes {
		await(t, "each node knows the first token", func() (knows bool) {
			s.decider.call(func() { knows = s.decider.table.NextToken() == first })
			return knows
		})
		await(t, "each node says that it waits", func() bool {
			ok, why := s.Ready()
			return !ok && strings.HasPrefix(why, "grace: ")
		})
		if left := s.Numbers().GraceLeft; left <= (grace-1800)*time.Second || left > grace*time.Second {
			t.Errorf("a grace of %v is left, want some %v s", left, grace)
		}
		if s != leader {
			rest = append(rest, s)
		}
	}
	refuses := func(s *Server) {
		t.Helper()
		for _, c := range talkers(t, s) {
			c.acquire(1, "k")
			c.want(codec.Busy, 1)
		}
	}
	refuses(leader)
	next := handOver(t, leader, rest, stop)
	refuses(next)

	// `ticketing grace` has it end for all members, and nobody loses his connection.
	at, err := peers.PeerAddress(next.settings.Advertise, 1)
	if err != nil {
		t.Fatal(err)
	}
	clients := talkers(t, next)
	if err := (peers.Admin{Peer: at}).ShortenGrace(1); err != nil {
		t.Fatal(err)
	}
	for _, s := range rest {
		await(t, "each node knows that the grace is over", func() bool { return s.Numbers().GraceLeft == 0 })
	}
	for i, c := range clients {
		c.acquire(2, fmt.Sprint("k", i))
		for { // behind the news of who leads
			r, err := c.reply()
			if err != nil || r.Kind != codec.Notice {
				if r.Kind != codec.Granted {
					t.Errorf("client %d after the grace: kind %d, %v", i, r.Kind, err)
				}
				break
			}
		}
	}
	if err := (peers.Admin{Peer: at}).ShortenGrace(0); err == nil {
		t.Error("a grace that is over was shortened")
	}
}

// A node that takes part in its cluster no more ends its process. Here it finds that its disk is gone when it is asked for
// a promise.
func TestAFailedNodeEndsItsServer(t *testing.T) {
	all := trioSettings(t)
	dir := t.TempDir() + "/data"
	all[2].DataDir = dir
	for _, cfg := range all[:2] {
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Stop)
	}
	signals, ended := make(chan os.Signal, 1), make(chan error, 1)
	go func() { ended <- Run(all[2], slog.New(slog.DiscardHandler), nil, signals) }() // ends with the node, or the test
	peer, err := peers.PeerAddress(all[0].Advertise, 1)
	if err != nil {
		t.Fatal(err)
	}
	other, err := peers.PeerAddress(all[2].Advertise, 1)
	if err != nil {
		t.Fatal(err)
	}
	await(t, "the node answers", func() bool {
		_, err := peers.Admin{Peer: other}.Members()
		return err == nil
	})
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := (peers.Admin{Peer: peer}).Init(1, nil); err == nil {
		t.Error("a node without a disk gave its promise")
	}
	select {
	case err := <-ended:
		if err == nil || !strings.Contains(err.Error(), "DATA_DIR") || settings.ExitCode(err) != settings.ExitFailure {
			t.Errorf("ended with %v, exit code %d; want the disk's error and %d", err, settings.ExitCode(err), settings.ExitFailure)
		}
	case <-time.After(clusterLimit):
		signals <- os.Interrupt // it ends behind this test
		t.Error("the server goes on without its node")
	}
}

// FIRST_TOKEN is for a node alone. Tables of members that began at tokens of their own would disagree on every grant, and the next
// leader's tokens could fall.
func TestMembersBeginAtTheSameToken(t *testing.T) {
	s, err := Start(trioSettings(t, "FIRST_TOKEN=1000")[0], slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	s.decider.call(func() {
		if next := s.decider.table.NextToken(); next != 1 {
			t.Errorf("the table begins at token %d, want 1", next)
		}
	})
}

// A snapshot that Raft asks for while the server ends is none, and no panic.
func TestNoSnapshotOfAServerThatHasEnded(t *testing.T) {
	d := newDecider(newHost(1), locktable.Limits{}, 1)
	d.kick = func(int) {}
	d.commitBy(alone{d.table})
	close(d.ended)
	d.turn.Lock()
	snapshot := (&member{decider: d}).Snapshot()
	d.turn.Unlock()
	if b := snapshot(); b != nil {
		t.Errorf("got %d bytes", len(b))
	}
}

// A new leader tells the clients that it has that it leads, on wire 3 by its own slot.
func TestANewLeaderNamesItsSlot(t *testing.T) {
	t.Parallel()
	nodes, leader, _ := trio(t)
	clients := map[*Server]*talker{}
	for _, s := range nodes {
		clients[s] = talkTo(t, s, codec.ClientV3, s.settings.ListenV3)
	}
	for range 2 { // one of them is not in slot 0
		ctx, cancel := context.WithTimeout(t.Context(), clusterLimit)
		err := leader.node.Transfer(ctx)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		await(t, "it leads no longer", func() (over bool) {
			leader.decider.call(func() { over = !leader.decider.table.Leading() })
			return over
		})
		leader = leaderOfAll(t, nodes)
		slot, c := slices.Index(nodes, leader), clients[leader]
		var told []uint8
		err = c.read(func(b []byte) (int, bool, error) {
			var r codec.Reply
			n, err := c.wire.DecodeReply(b, &r)
			if r.Leader == nil { // for a moment none was known
				return n, false, err
			}
			told = append(told, r.Leader.Slot)
			return n, int(r.Leader.Slot) == slot, err
		})
		if err != nil {
			t.Fatalf("the clients of slot %d, which leads, were told of %d: %v", slot, told, err)
		}
	}
}
