package raftglue

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	tunnelMTU = 1400 // too small for a TLS handshake
	jumboMTU  = 8950 // large enough for everything but large entries

	// resumesWithin is how long large entries may fail to commit after a leader's link has broken.
	resumesWithin = 5 * time.Second
	// abstention is the longest that a former leader stays out of elections, with its last probe.
	abstention = (abstainTimeouts + 2) * askRoundTrips * testElection
)

// transcript is the log of one member.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *transcript) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *transcript) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// linkWorld is a slowWorld that keeps its members' logs.
type linkWorld struct {
	slowWorld
	logs []transcript
}

type linkSetup struct {
	size, mtu int
	tls       bool
}

func inLinkWorld(t *testing.T, s linkSetup, f func(w linkWorld)) {
	t.Run(fmt.Sprintf("%+v", s), func(t *testing.T) {
		logs := make([]transcript, s.size)
		issuer := sync.OnceValue(authority.New) // in virtual time
		edit := func(slot int, c *Config) {
			c.Log = slog.New(slog.NewTextHandler(&logs[slot], nil))
			if s.tls {
				c.PeerTLSServer = &tls.Config{Certificates: []tls.Certificate{issuer().Pair("member")}}
				c.PeerTLSClient = &tls.Config{RootCAs: issuer().Roots(), ServerName: "127.0.0.1"}
			}
		}
		inEditedSlowWorld(t, s.size, edit, func(w slowWorld) { f(linkWorld{w, logs}) })
	})
}

// firstIfShort returns the setups, or only the first of them under -short.
func firstIfShort(setups []linkSetup) []linkSetup {
	if !slow.Enabled() {
		return setups[:1]
	}
	return setups
}

func skipIfShort(t *testing.T) {
	slow.Test(t) // takes long in virtual time
}

func (w *world) setMTUBetween(a, b, mtu int) {
	w.net.SetMTU(hostOf(a), hostOf(b), mtu)
	w.net.SetMTU(hostOf(b), hostOf(a), mtu)
}

func (w *world) setMTUOf(slot, mtu int) {
	for other := range w.procs {
		w.setMTUBetween(slot, other, mtu)
	}
}

// follower returns the slot of the leader's nth follower, from 1.
func (l leadership) follower(nth int) int { return (l.slotNow() + nth) % len(l.cfg.Members) }

// commitLarge proposes records that exceed every MTU, one per second, and reports whether one commits in time.
func (w *world) commitLarge(limit time.Duration) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); wait(5 * time.Millisecond) {
		l := w.leader()
		if l == nil {
			continue
		}
		w.next++
		rec := fmt.Sprint(w.next, strings.Repeat("x", 5*jumboMTU)) // TLS begins with small records
		if l.propose(rec, time.Second) == nil {
			w.acked = append(w.acked, rec)
			return true
		}
	}
	return false
}

func (w *world) mustCommitLarge(limit time.Duration) {
	w.t.Helper()
	if !w.commitLarge(limit) {
		w.t.Fatalf("no large record was committed in %v\n%s", limit, w.describe())
	}
}

// mustBlameTheMTU waits until a member neither is ready nor serves, and gives the MTU as the reason in both places.
func (w linkWorld) mustBlameTheMTU(slot int, limit time.Duration) {
	w.t.Helper()
	w.within(limit, fmt.Sprintf("slot %d names the MTU", slot), func() bool {
		ready, why := w.procs[slot].Ready()
		serving, _ := w.procs[slot].Serving()
		return !ready && !serving && strings.Contains(why, adviceMTU) && w.logs[slot].count(why) > 0
	})
}

func (w linkWorld) mustNotBlameTheMTU() {
	w.t.Helper()
	for slot := range w.logs {
		if w.logs[slot].count(adviceMTU) > 0 {
			w.t.Errorf("slot %d has blamed the MTU", slot)
		}
	}
}

func (w linkWorld) healAndRecover() {
	w.t.Helper()
	w.net.HealAll()
	w.mustCommitLarge(3 * time.Second)
	w.within(5*time.Second, "all ready", w.allReady)
}

func TestALeaderThatLosesLargePacketsIsReplacedForGood(t *testing.T) {
	t.Parallel()
	setups := []linkSetup{{3, tunnelMTU, false}, {5, tunnelMTU, false}, {3, tunnelMTU, true}, {5, tunnelMTU, true}, {3, jumboMTU, true}}
	for _, s := range firstIfShort(setups) {
		inLinkWorld(t, s, func(w linkWorld) {
			old := w.leadership()
			w.setMTUOf(old.slotNow(), s.mtu)
			w.mustCommitLarge(resumesWithin)
			successor := w.leadership()
			if successor.process == old.process {
				w.t.Fatal("the leader has stayed")
			}
			if !s.tls && w.logs[old.slotNow()].count("entries do not reach a quorum") != 1 {
				w.t.Error("the leader has not logged one resignation")
			}
			wait(abstention + time.Second)
			w.mustCommitLarge(testElection)
			w.mustBlameTheMTU(old.slotNow(), 0)
			w.healAndRecover()
			w.mustLast(successor)
		})
	}
}

// The others are slow to elect, and the former leader has the longest log.
func TestAFormerLeaderThatLosesLargePacketsAbstains(t *testing.T) {
	t.Parallel()
	inLinkWorld(t, linkSetup{size: 3}, func(w linkWorld) {
		old := w.leadership()
		w.setMTUOf(old.slotNow(), tunnelMTU)
		w.net.Cut(hostOf(old.follower(1)), hostOf(old.follower(2)))
		w.commitLarge(2 * resumesWithin)
		if old.Leads() || old.Status().Term != old.term {
			w.t.Fatalf("the former leader has not stayed out\n%s", w.describe())
		}
		// Only the former leader can win now, and it need not wait for the end of its abstention.
		w.setMTUOf(old.slotNow(), 0)
		w.mustCommitLarge(time.Second)
	})
}

// The leader and one follower are behind the same tunnel, so that follower is no better as a leader.
func TestLeadershipLeavesAMinorityBehindABrokenTunnel(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLinkWorld(t, linkSetup{size: 5}, func(w linkWorld) {
		old := w.leadership()
		for nth := 2; nth <= 4; nth++ {
			w.setMTUBetween(old.slotNow(), old.follower(nth), tunnelMTU)
			w.setMTUBetween(old.follower(1), old.follower(nth), tunnelMTU)
		}
		w.mustCommitLarge(2 * resumesWithin)
		w.healAndRecover()
	})
}

func TestALeaderResignsOnlyIfASuccessorMayCommit(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for name, c := range map[string]struct {
		size, blocked, dead int
		resigns             bool
	}{
		"it has a quorum":                {5, 2, 0, false},
		"the others have none":           {3, 1, 1, false},
		"the others have none of five":   {5, 1, 2, false},
		"only the others have a quorum":  {5, 2, 1, true},
		"the blocked alone are a quorum": {5, 3, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			inLinkWorld(t, linkSetup{size: c.size}, func(w linkWorld) {
				l := w.leadership()
				for i := range c.blocked {
					w.setMTUBetween(l.slotNow(), l.follower(1+i), tunnelMTU)
				}
				for i := range c.dead {
					w.kill(l.follower(1 + c.blocked + i))
				}
				w.commitLarge(time.Second)
				wait(resumesWithin)
				if resigned := w.logs[l.slotNow()].count("resigning") > 0; resigned != c.resigns {
					w.t.Errorf("resigned: %v\n%s", resigned, w.describe())
				}
			})
		})
	}
}

func TestAFollowerThatLosesLargePacketsIsNotReady(t *testing.T) {
	t.Parallel()
	setups := []linkSetup{{3, tunnelMTU, false}, {5, tunnelMTU, false}, {3, tunnelMTU, true}, {3, jumboMTU, false}}
	for _, s := range firstIfShort(setups) {
		inLinkWorld(t, s, func(w linkWorld) {
			l := w.leadership()
			slot := l.follower(1)
			w.net.SetMTU(hostOf(l.slotNow()), hostOf(slot), s.mtu)
			w.mustCommitLarge(testElection)
			w.mustBlameTheMTU(slot, 12*time.Second)
			lines := w.logs[slot].count(adviceMTU)
			for range 100 {
				wait(100 * time.Millisecond)
				if w.ready(slot) || !w.ready(l.slotNow()) || !w.ready(l.follower(2)) {
					w.t.Fatalf("readiness does not follow the fault\n%s", w.describe())
				}
			}
			if !s.tls && (w.logs[slot].count(adviceMTU) != lines || w.logs[l.slotNow()].count(adviceMTU) != 1) {
				w.t.Error("the follower or the leader has not logged the fault exactly once")
			}
			w.net.HealAll()
			w.within(5*time.Second, "it is ready", func() bool { return w.ready(slot) })
			if got, want := len(w.procs[slot].reg.all()), len(l.reg.all()); got != want {
				w.t.Errorf("ready with %d of %d records", got, want)
			}
			w.mustLast(l)
		})
	}
}

// Without its connections, the follower hears no leader, while the other follower responds.
func TestAFollowerWithoutTLSHandshakesWithItsLeaderSaysWhy(t *testing.T) {
	t.Parallel()
	inLinkWorld(t, linkSetup{size: 3, tls: true}, func(w linkWorld) {
		l := w.leadership()
		w.setMTUBetween(l.slotNow(), l.follower(1), tunnelMTU)
		w.procs[l.follower(1)].port.HangUp()
		w.mustBlameTheMTU(l.follower(1), 10*time.Second)
		w.mustLast(l)
	})
}

func TestLeadershipIsNotTransferredOverALinkThatLosesLargePackets(t *testing.T) {
	t.Parallel()
	for nth := 1; nth <= 2; nth++ {
		inLinkWorld(t, linkSetup{size: 3}, func(w linkWorld) {
			l := w.leadership()
			// The healthy follower is never the one that was heard last.
			w.setRoundTripOf(l.follower(3-nth), testElection/4)
			w.setMTUOf(l.follower(nth), tunnelMTU)
			w.mustCommitLarge(time.Second)
			wait(resumesWithin)
			_ = l.handOver(l.consensus.Load()) // Raft may give up before the election ends
			w.within(time.Second, "the healthy follower leads", w.procs[l.follower(3-nth)].Leads)
		})
	}
}

func TestEveryLinkLosesLargePackets(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for _, s := range []linkSetup{{3, tunnelMTU, false}, {3, tunnelMTU, true}} {
		inLinkWorld(t, s, func(w linkWorld) {
			first := w.leadership()
			for slot := range w.procs {
				w.setMTUOf(slot, s.mtu)
			}
			if w.commitLarge(2 * abstention) {
				w.t.Fatal("a large record was committed")
			}
			for slot := range w.procs {
				if w.logs[slot].count(adviceMTU) == 0 {
					w.t.Errorf("slot %d has not named the MTU", slot)
				}
			}
			switch terms := first.Status().Term - first.term; {
			case s.tls && w.leader() != nil:
				w.t.Errorf("there is a leader without TLS handshakes\n%s", w.describe())
			case !s.tls && terms < 3:
				w.t.Errorf("only %d terms have passed\n%s", terms, w.describe())
			}
			w.healAndRecover()
		})
	}
}

// In each case, requests to all followers time out for a long time, while they answer heartbeats.
func TestLateEntriesAreNotBlamedOnTheLink(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	const slowSync = 900 * time.Millisecond // just short of a stall
	for name, fault := range map[string]func(w linkWorld, l leadership){
		"slow disks": func(w linkWorld, _ leadership) { w.setSync(slowSync) },
		"very slow followers": func(w linkWorld, l leadership) {
			w.disks[l.follower(1)].perSync.Store(int64(3 * slowSync))
			w.disks[l.follower(2)].perSync.Store(int64(3 * slowSync))
		},
		"frozen followers": func(w linkWorld, l leadership) {
			w.disks[l.follower(1)].freeze()
			w.disks[l.follower(2)].freeze()
		},
		"frozen disks": func(w linkWorld, _ leadership) { w.freezeAll() },
		"slow links": func(w linkWorld, _ leadership) {
			w.setRoundTrip(supportedRoundTrip)
			w.throttle(32 << 10)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLinkWorld(t, linkSetup{size: 3, tls: name == "slow links"}, func(w linkWorld) {
				l := w.leadership()
				fault(w, l)
				l.Propose([]byte(strings.Repeat("x", 200<<10)), func() { w.t.Error("the record was refused") })
				w.commitLarge(time.Second)
				wait(2 * resumesWithin)
				w.thawAll()
				w.setSync(0)
				w.throttle(0)
				w.setRoundTrip(0)
				w.mustCommitLarge(10 * time.Second)
				w.mustLast(l)
				w.mustNotBlameTheMTU()
			})
		})
	}
}

func (w *world) throttle(bytesPerSecond int) {
	for from := range w.procs {
		for to := range w.procs {
			w.net.Throttle(hostOf(from), hostOf(to), bytesPerSecond)
		}
	}
}

// With TLS, the follower's questions about its lag time out on this link, although it keeps up.
func TestASlowLinkCostsNoReadiness(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLinkWorld(t, linkSetup{size: 3, tls: true}, func(w linkWorld) {
		l := w.leadership()
		slot := l.follower(1)
		// A heartbeat's round trip and transmission, and Raft's pause of up to a fifth of the timeout,
		// must fit into the timeout. Otherwise the follower becomes a candidate now and then.
		raiseRoundTrip(3*testElection/5, func(d time.Duration) { w.setRoundTripOf(slot, d) })
		w.throttle(12 << 10)
		if _, err := w.procs[slot].ask(l.peerAddress, l.inc, &peers.Question{Op: peers.OpMembers}, l.peerTimeout()); err == nil {
			w.t.Fatal("the link is too fast for this test")
		}
		for range 150 {
			w.mustCommit(time.Second)
			wait(100 * time.Millisecond)
			if !w.allReady() {
				w.t.Fatalf("a member is not ready\n%s", w.describe())
			}
		}
		w.mustLast(l)
		w.mustNotBlameTheMTU()
	})
}

// The other follower is frozen, so nothing commits until the snapshot has arrived.
func TestALongSnapshotTransferCostsNoElection(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLinkWorld(t, linkSetup{size: 3}, func(w linkWorld) {
		l := w.leadership()
		behind := l.follower(1)
		w.kill(behind)
		for range 48 { // 2 MB
			w.mustCommitLarge(time.Second)
		}
		w.truncate(l.process)
		w.throttle(160 << 10)
		w.start(behind)
		wait(time.Second)
		w.disks[l.follower(2)].freeze()
		if took := w.untilGrant(30 * time.Second); took < 2*resumesWithin {
			w.t.Errorf("the transfer took only %v", took)
		}
		w.thawAll()
		w.within(5*time.Second, "all ready", w.allReady)
		w.mustLast(l)
		w.mustNotBlameTheMTU()
	})
}
