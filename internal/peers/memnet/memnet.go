// Package memnet is a network in memory for tests, which can be cut. It decides when bytes arrive, and knows nothing of what
// they say. Any goroutine may use it, in a bubble of testing/synctest too.
package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// Net is a network in memory that can be cut: what is sent over a cut link arrives when the link is whole again, as
// over TCP, and dialing over it takes until the dialer gives up.
type Net struct {
	mu        sync.Mutex
	changed   *sync.Cond
	listeners map[string]*listener
	cuts      map[[2]string]bool          // from host, to host
	halves    map[*half]struct{}          // open
	delays    map[[2]string]time.Duration // from host, to host
	mtus      map[[2]string]int           // in bytes; from host, to host
	rates     map[[2]string]int           // in bytes per second; from host, to host
}

// New makes a network without hosts, all of whose links are whole.
func New() *Net {
	m := &Net{listeners: map[string]*listener{}, cuts: map[[2]string]bool{}, halves: map[*half]struct{}{}}
	m.delays = map[[2]string]time.Duration{}
	m.mtus = map[[2]string]int{}
	m.rates = map[[2]string]int{}
	m.changed = sync.NewCond(&m.mu)
	return m
}

// Cut makes what host a sends to host b wait; HealAll lets it through.
func (m *Net) Cut(a, b string) { m.Set(a, b, true) }

// Set is Cut, or its end for one link.
func (m *Net) Set(a, b string, cut bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cuts[[2]string{a, b}] = cut
	m.wake()
}

// Delay makes what host a sends to host b from now on take that long. Dialing takes one round trip.
func (m *Net) Delay(a, b string, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delays[[2]string{a, b}] = d
}

// SetMTU makes the link from host a to host b lose writes of more than that many bytes. As in TCP,
// such a write holds up its connection until the link heals. An MTU of 0, or HealAll, heals it.
func (m *Net) SetMTU(a, b string, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mtus[[2]string{a, b}] = bytes
	m.wake()
}

// Throttle limits each connection from host a to host b to that many bytes per second; 0: no limit.
func (m *Net) Throttle(a, b string, bytesPerSecond int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rates[[2]string{a, b}] = bytesPerSecond
}

// awaitRoundTrip waits for one round trip between two hosts, or until ctx ends.
func (m *Net) awaitRoundTrip(ctx context.Context, a, b string) error {
	m.mu.Lock()
	roundTrip := m.delays[[2]string{a, b}] + m.delays[[2]string{b, a}]
	m.mu.Unlock()
	if roundTrip == 0 {
		return nil
	}
	select {
	case <-time.After(roundTrip):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// HealAll makes all links whole.
func (m *Net) HealAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.cuts)
	clear(m.mtus)
	m.wake()
}

// Lose drops what waits for a cut link from a host, as when the machine is gone and not the process alone.
func (m *Net) Lose(from string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for h := range m.halves {
		if h.from == from {
			h.held, h.flying = nil, nil
		}
	}
}

// wake has all look again; mu is held.
func (m *Net) wake() {
	m.changed.Broadcast()
	for h := range m.halves {
		h.stuck = h.stuck && m.mtus[[2]string{h.from, h.to}] > 0
		h.changed.Broadcast()
	}
}

// Host is one machine of a Net.
type Host struct {
	net  *Net
	name string
	mu   sync.Mutex
	down bool
	all  map[*conn]struct{}
}

// Host makes a machine with that name, which is the host of its addresses.
func (m *Net) Host(name string) *Host {
	return &Host{net: m, name: name, all: map[*conn]struct{}{}}
}

// Crash resets all connections of the host and takes its ports away, as the end of a process does.
func (h *Host) Crash() {
	h.mu.Lock()
	h.down = true
	conns := h.all
	h.all = map[*conn]struct{}{}
	h.mu.Unlock()
	for c := range conns {
		c.Close()
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for a, l := range h.net.listeners {
		if l.host == h {
			l.closed = true
			delete(h.net.listeners, a)
		}
	}
	h.net.changed.Broadcast()
}

type listener struct {
	host    *Host
	address string
	queue   []*conn
	closed  bool
}

type addr string

func (addr) Network() string  { return "mem" }
func (a addr) String() string { return string(a) }

// Listen is part of peers.Network.
func (h *Host) Listen(address string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.listeners[address] != nil {
		return nil, errors.New("address in use")
	}
	l := &listener{host: h, address: address}
	h.net.listeners[address] = l
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	m := l.host.net
	m.mu.Lock()
	defer m.mu.Unlock()
	for {
		if l.closed {
			return nil, net.ErrClosed
		}
		if len(l.queue) > 0 {
			c := l.queue[0]
			l.queue = l.queue[1:]
			return c, nil
		}
		m.changed.Wait()
	}
}

func (l *listener) Close() error {
	m := l.host.net
	m.mu.Lock()
	defer m.mu.Unlock()
	l.closed = true
	if m.listeners[l.address] == l {
		delete(m.listeners, l.address)
	}
	m.changed.Broadcast()
	return nil
}

func (l *listener) Addr() net.Addr { return addr(l.address) }

// Dial is part of peers.Network.
func (h *Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	m := h.net
	stop := context.AfterFunc(ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.changed.Broadcast()
	})
	defer stop()
	host, _, _ := net.SplitHostPort(address)
	if err := m.awaitRoundTrip(ctx, h.name, host); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.cuts[[2]string{h.name, host}] || m.cuts[[2]string{host, h.name}] {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		m.changed.Wait()
	}
	l := m.listeners[address]
	h.mu.Lock()
	down := h.down
	h.mu.Unlock()
	if l == nil || down {
		return nil, errors.New("connection refused")
	}
	up, back := m.half(h.name, host), m.half(host, h.name)
	mine := &conn{in: back, out: up, host: h, remote: addr(address)}
	theirs := &conn{in: up, out: back, host: l.host, remote: addr(h.name)}
	for _, c := range []*conn{mine, theirs} {
		c.host.mu.Lock()
		c.host.all[c] = struct{}{}
		c.host.mu.Unlock()
	}
	l.queue = append(l.queue, theirs)
	m.changed.Broadcast()
	return mine, nil
}

// half is one direction of a connection.
type half struct {
	net      *Net
	changed  *sync.Cond // on net.mu
	from, to string
	buf      []byte
	held     []byte    // sent while the link was cut
	flying   []parcel  // sent after those, over a link with a delay
	stuck    bool      // behind a write that exceeded the MTU
	idleAt   time.Time // when a throttled link has sent all that it was given
	closed   bool
	ended    bool
	deadline time.Time
	timer    *time.Timer
}

type parcel struct {
	data []byte
	due  time.Time
}

// send takes data that there is room for; mu is held.
func (h *half) send(data []byte) {
	link := [2]string{h.from, h.to}
	if mtu := h.net.mtus[link]; mtu > 0 && len(data) > mtu {
		h.stuck = true
	}
	delay := h.net.delays[link]
	if rate := h.net.rates[link]; rate > 0 {
		sending := max(time.Until(h.idleAt), 0) + time.Duration(len(data))*time.Second/time.Duration(rate)
		h.idleAt = time.Now().Add(sending)
		delay += sending
	}
	switch {
	case delay > 0 || len(h.flying) > 0:
		h.flying = append(h.flying, parcel{slices.Clone(data), time.Now().Add(delay)})
		time.AfterFunc(delay, h.land)
	case h.cut() || len(h.held) > 0:
		h.held = append(h.held, data...)
	default:
		h.buf = append(h.buf, data...)
	}
}

// land hands the parcels that are due to the reader, in order.
func (h *half) land() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for len(h.flying) > 0 && !time.Now().Before(h.flying[0].due) {
		h.held = append(h.held, h.flying[0].data...)
		h.flying = h.flying[1:]
	}
	h.changed.Broadcast()
}

// half makes one direction; mu is held.
func (m *Net) half(from, to string) *half {
	h := &half{net: m, from: from, to: to, changed: sync.NewCond(&m.mu)}
	m.halves[h] = struct{}{}
	return h
}

// Buffer is how much each direction of a connection takes that was not read.
const Buffer = 64 << 10

type conn struct {
	in, out *half
	closed  bool // by this side
	host    *Host
	remote  net.Addr
}

func (h *half) cut() bool { return h.stuck || h.net.cuts[[2]string{h.from, h.to}] }

func (c *conn) Read(p []byte) (int, error) {
	h := c.in
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for {
		if !h.cut() && len(h.held) > 0 {
			h.buf = append(h.buf, h.held...)
			h.held = nil
		}
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case len(h.buf) > 0:
			n := copy(p, h.buf)
			h.buf = h.buf[n:]
			h.changed.Broadcast()
			return n, nil
		case h.closed && !h.cut() && len(h.flying) == 0:
			return 0, io.EOF
		case !h.deadline.IsZero() && !time.Now().Before(h.deadline):
			return 0, os.ErrDeadlineExceeded
		}
		h.changed.Wait()
	}
}

func (c *conn) Write(p []byte) (int, error) {
	h := c.out
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	sent := 0
	for sent < len(p) {
		if c.closed || h.closed && !h.cut() || c.in.closed && !c.in.cut() {
			return sent, net.ErrClosed
		}
		room := Buffer - len(h.buf) - len(h.held)
		if room <= 0 {
			h.changed.Wait()
			continue
		}
		n := min(room, len(p)-sent)
		h.send(p[sent : sent+n])
		sent += n
		h.changed.Broadcast()
	}
	return sent, nil
}

func (c *conn) Close() error {
	c.host.mu.Lock()
	delete(c.host.all, c)
	c.host.mu.Unlock()
	m := c.host.net
	m.mu.Lock()
	defer m.mu.Unlock()
	c.closed, c.in.closed, c.out.closed = true, true, true
	c.in.ended = true      // its reader is gone; when both are, nobody waits
	if c.in.timer != nil { // the other side keeps its deadline, because it may never learn of this
		c.in.timer.Stop()
	}
	c.in.buf, c.in.held = nil, nil
	for _, h := range []*half{c.in, c.out} {
		h.changed.Broadcast()
		if c.in.ended && c.out.ended {
			delete(m.halves, h)
		}
	}
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	h := c.in
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.deadline = t
	if h.timer != nil {
		h.timer.Stop()
		h.timer = nil
	}
	if !t.IsZero() && !c.closed {
		h.timer = time.AfterFunc(time.Until(t), func() {
			h.net.mu.Lock()
			defer h.net.mu.Unlock()
			h.changed.Broadcast()
		})
	}
	return nil
}

func (c *conn) SetDeadline(t time.Time) error      { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr                { return addr(c.host.name) }
func (c *conn) RemoteAddr() net.Addr               { return c.remote }
