package raftglue

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// socketLimit is how long a world on sockets may take for anything: only what never comes takes that long.
const socketLimit = realtime.Hang

// socketWorld is a world on loopback sockets.
func socketWorld(t *testing.T, edit func(slot int, c *Config)) *world {
	w := newWorld(t, 3)
	ports, err := daemon.FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	for slot, p := range ports {
		w.members[slot] = daemon.Loopback(p.Client)
	}
	w.edit = func(slot int, c *Config) {
		c.net, c.Election = nil, 2*time.Second // a process that stands still for less than a second ends no leadership
		if edit != nil {
			edit(slot, c)
		}
	}
	return w
}

// mutual is the TLS of one more member.
func mutual(ca *authority.Authority) (server, client *tls.Config) {
	own := []tls.Certificate{ca.Pair("member")}
	return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: own, ClientCAs: ca.Roots(), ClientAuth: tls.RequireAndVerifyClientCert},
		&tls.Config{MinVersion: tls.VersionTLS13, Certificates: own, RootCAs: ca.Roots()}
}

func TestOverTLS(t *testing.T) {
	t.Parallel()
	ca := authority.New()
	w := socketWorld(t, func(_ int, c *Config) { c.PeerTLSServer, c.PeerTLSClient = mutual(ca) })
	w.startAll()
	defer w.stopAll()
	admin := peers.Admin{Peer: w.procs[0].peerAddress, Token: peerToken}
	_, admin.TLS = mutual(ca)
	if f, err := admin.Init(50, nil); err != nil || f.Terms != (peers.Terms{FirstToken: 50, Grace: 250 * time.Second}) {
		t.Fatalf("init: %+v, %v", f, err)
	}
	w.within(socketLimit, "all ready", w.allReady)
	w.mustCommit(socketLimit)
	slot := (w.led().slotNow() + 1) % 3
	w.kill(slot)
	w.start(slot)
	w.within(socketLimit, "all ready again", w.allReady)
	w.mustCommit(socketLimit)
	w.check()
	s, err := admin.Members()
	if err != nil || len(s.Members) != 3 || s.Role != "leader" {
		t.Errorf("members: %+v, %v", s, err)
	}
	if err := admin.Remove(7); err == nil {
		t.Error("slot 7 was removed")
	}
	if _, err := admin.Init(1, nil); err == nil {
		t.Error("init formed a second cluster")
	}
	for name, a := range map[string]peers.Admin{
		"another's certificate": func() peers.Admin {
			b := admin
			_, b.TLS = mutual(authority.New())
			b.TLS.RootCAs = ca.Roots()
			return b
		}(),
		"no TLS":        {Peer: admin.Peer, Token: peerToken},
		"another token": {Peer: admin.Peer, Token: []byte("wrong"), TLS: admin.TLS},
	} {
		if _, err := a.Members(); err == nil {
			t.Errorf("%s: let in", name)
		} else if bytes.Contains([]byte(err.Error()), peerToken) {
			t.Errorf("%s: the token is in the error: %v", name, err)
		}
	}
}

// TestAMemberOfAnotherAuthority: init says that certificates do not fit, whichever side refuses.
func TestAMemberOfAnotherAuthority(t *testing.T) {
	ca, other := authority.New(), authority.New()
	w := socketWorld(t, func(slot int, c *Config) {
		of := ca
		if slot == 2 {
			of = other
		}
		c.PeerTLSServer, c.PeerTLSClient = mutual(of)
	})
	w.startAll()
	defer w.stopAll()
	for slot, p := range w.procs {
		if _, err := p.form(0, nil); err == nil || !strings.Contains(err.Error(), "certificates from one CA") {
			t.Errorf("init on slot %d: %v", slot, err)
		}
	}
}

// blob is a Machine with a large state of a given size, which is whole or not.
type blob struct {
	*register
	mu    sync.Mutex
	state []byte
	bad   bool
	total atomic.Int64
	given atomic.Bool // a state, by another node
}

func (b *blob) Apply(records [][]byte) error {
	for _, r := range records {
		b.total.Add(int64(len(r)))
	}
	return nil
}

func (b *blob) Snapshot() func() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return ready(b.state)
}

func (b *blob) Restore(s []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := len(s) - sha256.Size
	b.bad = n < 0 || sha256.Sum256(s[:n]) != [sha256.Size]byte(s[n:])
	b.state = bytes.Clone(s)
	b.given.Store(true)
	return nil
}

func blobOf(n int) []byte {
	s := make([]byte, n, n+sha256.Size)
	for i := range s {
		s[i] = byte(i * i >> 7)
	}
	sum := sha256.Sum256(s)
	return append(s, sum[:]...)
}

// largestState is what the default limit of 65,536 keys of 128 bytes take in a snapshot, with token, owner, lease and lengths, rounded up.
const largestState = 65536 * 192

var fullRate = flag.Duration("full-rate", 2*time.Second, "how long TestTheLogStaysSmall proposes as fast as it can")

// TestTheLogStaysSmall proposes the largest records as fast as they commit, and looks at what the logs hold meanwhile.
func TestTheLogStaysSmall(t *testing.T) {
	machines := map[int]*blob{}
	w := socketWorld(t, func(slot int, c *Config) {
		machines[slot] = &blob{register: c.Machine.(*register), state: blobOf(largestState)}
		c.Machine = machines[slot]
	})
	w.startAll()
	defer w.stopAll()
	w.form()
	w.within(socketLimit, "all ready", w.allReady)
	largest := 0
	record := make([]byte, 256*190)
	l := w.led()
	own := machines[l.slotNow()]
	var refused atomic.Int64
	sent, end := int64(0), time.Now().Add(*fullRate)
	for n := 0; time.Now().Before(end); n++ {
		if sent-own.total.Load()-refused.Load() < 8*int64(len(record)) && l.reg.now().Leading {
			l.Propose(record, func() { refused.Add(int64(len(record))) })
			sent += int64(len(record))
		} else {
			wait(50 * time.Microsecond)
		}
		if n%20 == 0 {
			for _, p := range w.procs {
				_, b := p.consensus.Load().stores.Size()
				largest = max(largest, b)
			}
		}
	}
	mb := own.total.Load() >> 20
	t.Logf("%d MiB committed in %v, a log holds at most %d MiB", mb, *fullRate, largest>>20)
	if largest > 64<<20 {
		t.Errorf("a log held %d MiB; at most 64", largest>>20)
	}
	if mb > 200 {
		for slot, p := range w.procs {
			w.within(socketLimit, fmt.Sprintf("slot %d has taken a snapshot", slot), func() bool { return p.Status().SnapshotIndex > 0 })
		}
	}
	for slot, m := range machines {
		w.within(socketLimit, fmt.Sprintf("slot %d has all", slot), func() bool { return m.total.Load() == own.total.Load() || m.given.Load() })
	}
}

// TestRestoringTenTimesTheLargestState has a new life of a member take over a state ten times as large as any; with the race
// detector or -short one as large as the largest.
func TestRestoringTenTimesTheLargestState(t *testing.T) {
	size := restoredStates * largestState
	if !slow.Enabled() {
		size = largestState
	}
	state := blobOf(size)
	machines := map[int]*blob{}
	w := socketWorld(t, func(slot int, c *Config) {
		machines[slot] = &blob{register: c.Machine.(*register)}
		c.Machine = machines[slot]
	})
	w.startAll()
	defer w.stopAll()
	w.form()
	w.within(socketLimit, "all ready", w.allReady)
	for _, m := range machines {
		m.mu.Lock()
		m.state = state
		m.mu.Unlock()
	}
	l := w.led()
	for range 100 {
		l.Propose(make([]byte, 100), func() {})
	}
	// All of them, for whoever leads then must have no log to send instead.
	for _, p := range w.procs {
		c := p.consensus.Load()
		rc := c.raft.ReloadableConfig()
		rc.TrailingLogs = 1
		w.within(socketLimit, "a snapshot", func() bool {
			return errors.Join(c.raft.ReloadConfig(rc), c.raft.Snapshot().Error()) == nil
		})
	}
	slot := (l.slotNow() + 1) % 3
	w.kill(slot)
	start := time.Now()
	w.start(slot)
	w.within(socketLimit, "the new life is ready", w.allReady)
	t.Logf("%d MiB restored, and ready, in %v", len(state)>>20, time.Since(start).Round(time.Millisecond))
	m := machines[slot]
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bad || !bytes.Equal(m.state, state) {
		t.Errorf("restored %d bytes, bad %v; want %d", len(m.state), m.bad, len(state))
	}
}

// TestStopEnds: nothing of a node is left when it has stopped.
func TestStopEnds(t *testing.T) {
	t.Parallel()
	w := socketWorld(t, nil)
	w.startAll()
	w.form()
	w.within(socketLimit, "all ready", w.allReady)
	for slot, p := range w.procs {
		ctx, cancel := context.WithTimeout(context.Background(), realtime.Limit(5*time.Second))
		if err := p.Stop(ctx); err != nil {
			t.Errorf("slot %d: %v", slot, err)
		}
		if err := p.Stop(ctx); err != nil {
			t.Errorf("slot %d, again: %v", slot, err)
		}
		cancel()
		w.procs[slot] = nil
	}
}
