package raftglue

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/peers/memnet"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// strandingNetwork loses the first connection that carries a snapshot of a large Machine: its write never ends.
type strandingNetwork struct {
	peers.Network
	stranded *atomic.Bool
}

func (n strandingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &strandingConn{Conn: c, stranded: n.stranded, closed: make(chan struct{})}, nil
}

type strandingConn struct {
	net.Conn
	stranded *atomic.Bool
	closing  sync.Once
	closed   chan struct{}
}

func (c *strandingConn) Write(b []byte) (int, error) {
	if len(b) > memnet.Buffer && c.stranded.CompareAndSwap(false, true) {
		<-c.closed
	}
	return c.Conn.Write(b)
}

func (c *strandingConn) Close() error {
	defer c.closing.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

func TestARestartedMemberDoesNotWaitForItsLastSnapshot(t *testing.T) {
	t.Parallel()
	var stranded atomic.Bool
	dir := t.TempDir()
	virtual(t, func(t *testing.T) {
		w := durableWorld(t, dir)
		durable := w.edit
		w.edit = func(slot int, c *Config) {
			durable(slot, c)
			c.Machine, c.net = &large{c.Machine.(*register)}, strandingNetwork{c.net, &stranded}
		}
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		w.kill(slot)
		for range 10 {
			w.mustCommit(time.Second)
		}
		w.compactAll()
		for _, other := range []int{(slot + 1) % 3, (slot + 2) % 3} {
			w.kill(other) // until a restart, compacted entries of the open segment stay readable
			w.start(other)
		}
		leader := w.led()
		w.start(slot)
		w.within(5*time.Second, "a snapshot is on its way", stranded.Load)
		w.kill(slot)
		w.start(slot)
		w.within(2*time.Second, "all ready", w.allReady)
		if w.led() != leader {
			t.Error("the leader has changed")
		}
	})
}

// pausingStore pauses before each write to a snapshot.
type pausingStore struct {
	raft.SnapshotStore
	pause func(bytes int)
}

func (s pausingStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	return pausingSink{sink, s.pause}, err
}

type pausingSink struct {
	raft.SnapshotSink
	pause func(bytes int)
}

func (s pausingSink) Write(b []byte) (int, error) {
	s.pause(len(b))
	return s.SnapshotSink.Write(b)
}

func TestAStalledDiskDoesNotHangUpOnTheLeader(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		const patience = time.Second
		disk := pausingStore{raft.NewInmemSnapshotStore(), func(int) { wait(3 * patience) }}
		snapshots := &incomingSnapshots{disk, func(_, _ uint64) bool { return false }, patience, func() { t.Error("hung up") }}
		sink, err := snapshots.Create(1, 5, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("state")); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// pausingNetwork is TCP. An accepted connection that has carried a megabyte pauses after each read.
type pausingNetwork struct {
	net.Listener
	pause func(bytes int)
}

func (n *pausingNetwork) Listen(address string) (_ net.Listener, err error) {
	n.Listener, err = net.Listen("tcp", address)
	return n, err
}

func (n *pausingNetwork) Accept() (net.Conn, error) {
	c, err := n.Listener.Accept()
	return &pausingConn{Conn: c, pause: n.pause}, err
}

func (*pausingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

type pausingConn struct {
	net.Conn
	pause func(bytes int)
	read  int
}

func (c *pausingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read += n
	if c.read > 1<<20 {
		c.pause(n)
	}
	return n, err
}

// On real sockets, the snapshot exceeds the buffers, and takes longer than package peers lets data go unacknowledged.
func TestASnapshotReachesASlowMember(t *testing.T) {
	slow.Test(t) // outlasts the kernel's timeout
	t.Parallel()
	const size, lasts = 2 * largestState, 20 * time.Second
	var stall sync.Once
	for name, pause := range map[string]func(int){
		"stalled": func(int) { stall.Do(func() { wait(lasts) }) },
		"slow":    func(n int) { wait(lasts * time.Duration(n) / size) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sendSnapshotSlowly(t, blobOf(size), pause)
		})
	}
}

func sendSnapshotSlowly(t *testing.T, state []byte, pause func(int)) {
	machines := map[int]*blob{}
	w := socketWorld(t, func(slot int, c *Config) {
		machines[slot] = &blob{register: c.Machine.(*register), state: state}
		c.Machine = machines[slot]
	})
	w.startAll()
	defer w.stopAll()
	w.form()
	w.within(socketLimit, "all ready", w.allReady)
	slot := (w.led().slotNow() + 1) % 3
	w.kill(slot)
	for range 10 {
		w.led().Propose(make([]byte, 100), func() {})
	}
	for _, other := range []int{(slot + 1) % 3, (slot + 2) % 3} {
		w.within(socketLimit, "records are applied", func() bool { return machines[other].total.Load() > 0 })
	}
	w.compactAll()
	edit := w.edit
	w.edit = func(slot int, c *Config) {
		edit(slot, c)
		c.net = &pausingNetwork{pause: pause}
	}
	w.start(slot)
	w.within(2*socketLimit, "the member is ready", w.allReady)
	m := machines[slot]
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.given.Load() || !bytes.Equal(m.state, state) {
		t.Errorf("restored: %v, %d of %d bytes", m.given.Load(), len(m.state), len(state))
	}
}
