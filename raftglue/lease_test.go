package raftglue

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// The daemon's timing without ELECTION_MS.
const (
	defaultElection = 300 * time.Millisecond
	defaultLease    = 200 * time.Millisecond
	shorterElection = 200 * time.Millisecond // on a member that sets it
)

func withDefaults(_ int, c *Config) { c.Election, c.LeaderLease = defaultElection, defaultLease }

// Timers are random, so only some rounds elect a successor before the leader's own timeout ends.
func TestTheLeaseEndsBeforeMembersWithAShorterTimeoutElect(t *testing.T) {
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.edit = func(slot int, c *Config) {
			c.Election = shorterElection
			if slot == 0 {
				withDefaults(slot, c)
			}
		}
		defer w.stopAll()
		w.serve()
		old := w.procs[0]
		replaced := func() bool { return slices.ContainsFunc(w.procs[1:], (*process).Leads) }
		for early := 0; early < 5; {
			w.within(10*time.Second, "all ready", w.allReady)
			if l := w.led(); l != old {
				_ = l.transfer(l.consensus.Load()) // repeated until slot 0 leads
				wait(defaultElection)
				continue
			}
			w.isolate(0)
			cut := time.Now()
			w.within(10*time.Second, "a successor leads", replaced)
			if old.HeardMajority() {
				t.Fatalf("%v after the cut, the leader may still grant beside its successor", time.Since(cut))
			}
			if time.Since(cut) < defaultElection-defaultElection/10 {
				early++
			}
			w.within(time.Second, "it leads no longer", func() bool { return !old.Leads() })
			w.net.HealAll()
		}
	})
}

// retransmission is how long a lost packet silences a connection. TCP repeats it after 200 ms.
const retransmission = 210 * time.Millisecond

func TestOneRetransmissionCostsNoElection(t *testing.T) {
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.leadership()
		w.kill((l.slotNow() + 1) % 3)
		for range 20 {
			w.isolate(l.slotNow())
			wait(retransmission)
			w.net.HealAll()
			w.untilGrant(defaultElection)
			wait(defaultElection)
		}
		w.mustLast(l)
	})
}

// heartbeatLoser delays one heartbeat, as if it and its first retransmission were lost.
type heartbeatLoser struct {
	peers.Network
	armed *atomic.Bool
}

func (l heartbeatLoser) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := l.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return losingConn{conn, l.armed}, nil
}

type losingConn struct {
	net.Conn
	armed *atomic.Bool
}

// Other requests have an encoding without names.
func encodesHeartbeat(p []byte) bool { return bytes.Contains(p, []byte("PrevLogEntry")) }

func (c losingConn) Write(p []byte) (int, error) {
	if encodesHeartbeat(p) && c.armed.Swap(false) {
		wait(3 * retransmission)
	}
	return c.Conn.Write(p)
}

// The entry's acknowledgment is older than the lease when it arrives, and no heartbeat is due to renew that.
func TestALateEntryAndALostHeartbeatCostNoElection(t *testing.T) {
	var armed atomic.Bool
	edit := func(slot int, c *Config) {
		withDefaults(slot, c)
		c.net = heartbeatLoser{c.net, &armed}
	}
	inEditedSlowWorld(t, 3, edit, func(w slowWorld) {
		l := w.leadership()
		w.kill((l.slotNow() + 1) % 3)
		wait(time.Second)
		w.setSync(retransmission)
		armed.Store(true)
		w.within(defaultElection, "a heartbeat is lost", func() bool { return !armed.Load() })
		w.untilGrant(time.Second)
		wait(time.Second)
		w.mustLast(l)
	})
}

// heartbeatStaller makes one heartbeat hang for longer than anything else delays a stop.
type heartbeatStaller struct {
	peers.Network
	armed, hanging *atomic.Bool
}

func (s heartbeatStaller) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := s.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return stallingConn{conn, s}, nil
}

type stallingConn struct {
	net.Conn
	staller heartbeatStaller
}

func (c stallingConn) Write(p []byte) (int, error) {
	if encodesHeartbeat(p) && c.staller.armed.Swap(false) {
		c.staller.hanging.Store(true)
		wait(10 * time.Second)
		c.staller.hanging.Store(false)
	}
	return c.Conn.Write(p)
}

// Raft's own heartbeat is lost, so the leader sends an extra one. That is still under way when the leader stops.
func TestAnExtraHeartbeatEndsWithItsNode(t *testing.T) {
	var lose, stall, hanging atomic.Bool
	edit := func(slot int, c *Config) {
		withDefaults(slot, c)
		c.net = heartbeatLoser{heartbeatStaller{c.net, &stall, &hanging}, &lose}
	}
	inEditedSlowWorld(t, 3, edit, func(w slowWorld) {
		l := w.leadership()
		w.kill((l.slotNow() + 1) % 3)
		wait(time.Second)
		w.setSync(retransmission)
		lose.Store(true)
		w.within(defaultElection, "a heartbeat is lost", func() bool { return !lose.Load() })
		stall.Store(true)
		l.Propose([]byte("late"), func() {})
		w.within(2*retransmission, "the extra heartbeat hangs", hanging.Load)
		w.kill(l.slotNow())
		if hanging.Load() {
			w.t.Error("the node has stopped, but its heartbeat has not")
		}
	})
}

func TestTheDefaultsNoticeAStallAfterOneSecond(t *testing.T) {
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.led()
		w.disks[l.slotNow()].freeze()
		l.Propose([]byte("stalled"), func() {})
		w.within(1300*time.Millisecond, "the disk counts as stalled", l.DiskStalled)
		w.within(500*time.Millisecond, "it leads no longer", func() bool { return !l.Leads() })
	})
}

// docs/CLUSTER.md states these limits, and the time of a failover at both.
func TestFailoverWithDefaultsAtTheSupportedLimits(t *testing.T) {
	inEditedSlowWorld(t, 3, withDefaults, func(w slowWorld) {
		l := w.leadership()
		w.setRoundTrip(supportedRoundTrip)
		w.setSync(supportedSync)
		wait(3 * time.Second)
		for range 20 {
			w.untilGrant(3*supportedRoundTrip + 2*supportedSync + defaultElection/4)
		}
		w.mustLast(l)
		if testing.Short() {
			return
		}
		gaps := make([]time.Duration, 9)
		for i := range gaps {
			w.untilGrant(time.Minute)
			gaps[i] = w.failOver()
		}
		slices.Sort(gaps)
		w.t.Log(gaps)
		if gaps[len(gaps)/2] > 20*time.Second {
			w.t.Error("the median exceeds 20 s")
		}
	})
}
