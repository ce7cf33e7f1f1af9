package raftglue

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// openPort listens for peers.
func (n *Node) openPort() (err error) {
	judge := n.judge
	if other := n.cfg.judge; other != nil {
		judge = func(p *peers.Preface) peers.Verdict { return other(n, p) }
	}
	n.port, err = peers.Listen(n.net, n.cfg.PeerBind, peers.PortConfig{
		GetToken: n.peerToken, TLS: n.cfg.PeerTLSServer, Judge: judge, Answer: n.answer, Raft: n.takeRaft, Visit: n.cfg.Visit, Refused: n.refusedPeer,
		Append: n.serveAppends, Admitted: n.admittedPeer,
	})
	return err
}

// takeRaft hands an accepted connection to Raft, or closes it.
func (n *Node) takeRaft(conn net.Conn) {
	c := n.consensus.Load()
	if c == nil {
		conn.Close()
		return
	}
	select {
	case c.stream.conns <- conn:
	case <-c.stream.closed:
		conn.Close()
	case <-n.stop:
		conn.Close()
	}
}

// serveAppends serves an accepted connection of peers.KindAppend until it ends.
func (n *Node) serveAppends(conn net.Conn) {
	if c := n.consensus.Load(); c != nil {
		newAppendConn(conn).serve(c.log, c.trans.rpcs, c.stream.closed)
	}
}

// admittedPeer notes where a member's current start has connected from. A copy's origin must never pass for the member's address.
func (n *Node) admittedPeer(from net.Addr, p peers.Preface) {
	member, isMember := n.memberOf(p.Own)
	if isMember && n.seen.compare(p.Own, p.Start) == knownStart {
		peers.NoteOrigin(member.Peer, from)
	}
}

// refusedPeer logs a connection that was refused. Strangers are no news; a member that is refused is.
func (n *Node) refusedPeer(from net.Addr, p peers.Preface, err error) {
	level, unsaid := slog.LevelDebug, 0
	if errors.Is(err, peers.ErrStartsFell) {
		level = slog.LevelWarn
	} else if errors.Is(err, peers.ErrPeerToken) {
		level, unsaid = n.wrongProofs.next(time.Now())
	}
	if errors.Is(err, io.EOF) {
		err = io.EOF
	}
	line := []any{"from", from, "incarnation", p.Own.String(), "error", err}
	if unsaid > 0 {
		line = append(line, "left_out", unsaid)
	}
	n.log.Log(context.Background(), level, "peer connection rejected", line...)
}

// wrongProofs are those who try to find the peer token out, as fast as they like: the log has a line a second of them.
type wrongProofs struct {
	mu     sync.Mutex
	said   time.Time // the last line
	unsaid int       // since then
}

// next is at which level the next one is logged, and how many before it were left out at level info.
func (w *wrongProofs) next(now time.Time) (level slog.Level, unsaid int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.said) < time.Second {
		w.unsaid++
		return slog.LevelDebug, 0
	}
	unsaid, w.said, w.unsaid = w.unsaid, now, 0
	return slog.LevelInfo, unsaid
}

// judge decides about a dialer that knows the peer token. A connection for Raft is taken only from a member of this
// node's cluster that means this very incarnation: an empty process must not answer as the one whose place it takes.
func (n *Node) judge(p *peers.Preface) peers.Verdict {
	v := peers.Verdict{Code: peers.Welcome, Own: n.inc, Start: n.start}
	if p.Own != (peers.Incarnation{}) && n.disclose() != nil {
		return peers.Verdict{Code: peers.OtherIncarnation}
	}
	if p.Meant != (peers.Incarnation{}) && p.Meant != n.inc {
		v.Code = peers.OtherIncarnation
		return v
	}
	v.Code = n.judgeStart(p)
	if v.Code != peers.Welcome {
		return v
	}
	if p.Kind != peers.KindRaft && p.Kind != peers.KindAppend {
		return v
	}
	switch {
	case p.Meant == (peers.Incarnation{}):
		v.Code = peers.OtherIncarnation
	case p.Cluster == (peers.ClusterID{}) || !n.contacted(p.Cluster):
		v.Code = peers.OtherCluster
	default:
		n.learnAddresses(p.Own, p.Addresses)
	}
	return v
}

// raftStream is what Raft's network transport listens and dials with.
type raftStream struct {
	node   *Node
	conns  chan net.Conn // unbuffered: whoever has shaken hands waits for Raft to take the connection
	closed chan struct{}

	mu     sync.Mutex
	dialed map[net.Conn]farEnd // open; nil: closed
}

// farEnd is the process that has accepted a connection.
type farEnd struct {
	address raft.ServerAddress
	start   peers.Start
}

// Accept is part of net.Listener.
func (s *raftStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close ends Accept and Dial, and closes what was dialed, so that no call to a silent peer holds a shutdown up. The port
// stays open for questions.
func (s *raftStream) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dialed == nil {
		return nil
	}
	close(s.closed)
	for c := range s.dialed {
		c.Close()
	}
	s.dialed = nil
	return nil
}

// dialedConn is a connection that its stream closes with itself.
type dialedConn struct {
	net.Conn
	stream *raftStream
}

// Close is part of net.Conn.
func (c dialedConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.dialed, c.Conn)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}

// keep makes the stream close a connection with itself, unless it is closed already. It closes those to earlier starts of the
// same member: if their host has vanished, nothing else would tell at once, and a snapshot would keep entries from the new process.
func (s *raftStream) keep(c net.Conn, to farEnd) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dialed == nil {
		c.Close()
		return nil, net.ErrClosed
	}
	for conn, other := range s.dialed {
		if other.address == to.address && other.start.Count < to.start.Count {
			conn.Close()
		}
	}
	s.dialed[c] = to
	return dialedConn{c, s}, nil
}

type raftAddr raft.ServerAddress

// Network is part of net.Addr.
func (raftAddr) Network() string { return "tcp" }

// String is this node's Raft address.
func (a raftAddr) String() string { return string(a) }

// Addr is this node's Raft address, as others dial it.
func (s *raftStream) Addr() net.Addr {
	return raftAddr(raftAddress(s.node.peerAddress, s.node.inc))
}

// Dial opens a connection to one incarnation of a peer.
func (s *raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(peers.KindRaft, address, timeout)
}

func (s *raftStream) dial(kind byte, address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	select {
	case <-s.closed:
		return nil, net.ErrClosed
	default:
	}
	peer, inc, err := parseRaftAddress(address)
	if err != nil {
		return nil, err
	}
	c, start, err := s.node.dial(kind, peer, inc, min(timeout, s.node.peerTimeout()))
	if err != nil {
		return nil, err
	}
	return s.keep(c, farEnd{address, start})
}

// forgetFormer closes connections to former members; one that has started anew is one, and has another address. The library keeps
// them, with 256 KiB each, until it needs them: so it is had to ask for a vote on each, which fails.
func (c *consensus) forgetFormer() {
	var former []raft.ServerAddress
	c.stream.mu.Lock()
	seats := c.configuration().Servers
	for conn, to := range c.stream.dialed {
		if !slices.ContainsFunc(seats, func(s raft.Server) bool { return s.Address == to.address }) {
			conn.Close()
			former = append(former, to.address)
		}
	}
	c.stream.mu.Unlock()
	for _, to := range former {
		// In term 0: nobody heeds it, should it arrive after all.
		_ = c.trans.NetworkTransport.RequestVote("", to, &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	}
}
