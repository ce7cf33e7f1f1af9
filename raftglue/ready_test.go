package raftglue

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func (p *process) wantChecks(t *testing.T, serving, settled, ready bool) {
	t.Helper()
	isServing, _ := p.Serving()
	isSettled, _ := p.Settled()
	isReady, why := p.Ready()
	if isServing != serving || isSettled != settled || isReady != ready {
		t.Errorf("slot %d: serving %v, settled %v, ready %v (%s); want %v, %v, %v", p.slotNow(), isServing, isSettled, isReady, why, serving, settled, ready)
	}
}

// While one member joins, the others serve and stay settled, but none is ready. Without a quorum, every check fails.
func TestChecksWhileAMemberJoins(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		leader := w.led()
		slot := (leader.slotNow() + 1) % 3
		other := (leader.slotNow() + 2) % 3
		w.kill(slot)
		c := leader.consensus.Load()
		joiner := peers.Member{Slot: slot, Client: w.members[slot], Peer: hostOf(slot) + ":6225", Inc: peers.NewIncarnation()}
		commit(t, c.raft.AddNonvoter(serverID(joiner), serverAddress(joiner), 0, time.Second))
		w.mustCommit(time.Second)
		leader.wantChecks(t, true, true, false)
		w.procs[other].wantChecks(t, true, true, false)

		w.start(slot).wantChecks(t, false, false, false)
		w.within(10*time.Second, "it has joined", func() bool {
			// Until it is ready, a rolling restart must not go on.
			settled, _ := w.procs[slot].Settled()
			if settled && !w.ready(slot) {
				t.Fatal("the joiner is settled before it is ready")
			}
			return w.allReady()
		})
		w.procs[slot].wantChecks(t, true, true, true)

		w.kill(slot)
		w.kill(other)
		w.within(5*time.Second, "it has stepped down", func() bool { return w.leader() == nil })
		leader.wantChecks(t, false, false, false)
	})
}

type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), part)
}

// Either side of a handshake may be the one that finds a certificate expired.
func TestFailedElectionNamesTheCertificate(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"dialer", "acceptor"} {
		t.Run(side, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				var log sharedLog
				var skew atomic.Int64
				ca := authority.New()
				w := newWorld(t, 3)
				w.edit = func(_ int, c *Config) {
					c.Log = slog.New(slog.NewTextHandler(&log, nil))
					c.PeerTLSServer, c.PeerTLSClient = mutual(ca)
					c.PeerTLSClient.ServerName = "127.0.0.1"
					rejects := map[string]*tls.Config{"dialer": c.PeerTLSClient, "acceptor": c.PeerTLSServer}[side]
					rejects.Time = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
				}
				defer w.stopAll()
				w.serve()
				leader := w.led().slotNow()
				skew.Store(int64(2 * time.Hour))
				for _, p := range w.procs {
					p.port.HangUp()
				}
				w.kill(leader)
				w.within(5*time.Second, "the reason names the certificate", func() bool {
					_, why := w.procs[(leader+1)%3].Ready()
					return strings.Contains(why, "certificate was rejected")
				})
				if lines := log.count("cannot connect to a member"); lines < 1 || lines > 3 || log.count("expired") == 0 {
					t.Errorf("%d lines about the certificate, want one for each member", lines)
				}
			})
		})
	}
}
