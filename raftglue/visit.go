package raftglue

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// ErrNoLeader says that no leader is known, or that it is this node.
var ErrNoLeader = errors.New("no leader is known; `ticketing status` says why")

// visitLook is how often who waits for a leader's answer looks whether that one still leads.
const visitLook = time.Second

// visit is a connection to a leader. One that stands still closes nothing, so Read fails once this node knows another leader.
type visit struct {
	net.Conn
	replaced func() bool
}

// Read is net.Conn's.
func (v visit) Read(b []byte) (int, error) {
	for {
		_ = v.SetReadDeadline(time.Now().Add(visitLook)) // of a closed connection, which Read reports
		n, err := v.Conn.Read(b)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if v.replaced() {
			return 0, errReplaced
		}
	}
}

var errReplaced = errors.New("the leader has changed")

// VisitLeader opens a connection to whoever leads, which ends when another one does: there Config.Visit takes it. Both sides have
// proved that they know the peer token.
func (n *Node) VisitLeader(ctx context.Context) (net.Conn, error) {
	c := n.consensus.Load()
	if c == nil {
		return nil, ErrNoLeader
	}
	address, id := c.raft.LeaderWithID()
	if id == "" || id == n.raftID() {
		return nil, ErrNoLeader
	}
	peer, inc, err := parseRaftAddress(address)
	if err != nil {
		return nil, err
	}
	p := n.preface(inc)
	p.Kind = peers.KindVisit
	conn, _, err := n.caller().DialContext(ctx, peer, p)
	if err != nil {
		return nil, err
	}
	return visit{conn, func() bool {
		_, now := c.raft.LeaderWithID()
		return now != "" && now != id
	}}, nil
}
