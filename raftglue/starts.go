package raftglue

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/peers"
)

// seenStarts remembers the newest start of each incarnation that this node has met, so that one whose start count falls
// is refused: its directory was restored from a backup, and has forgotten votes.
type seenStarts struct {
	mu   sync.Mutex
	last map[peers.Incarnation]peers.Start
	save func(map[peers.Incarnation]peers.Start) error // nil: in memory only
}

func (s *seenStarts) check(inc peers.Incarnation, at peers.Start) bool {
	if at.Count == 0 { // in memory: this incarnation has no other start
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.last[inc]
	switch {
	case ok && (at.Count < last.Count || at.Count == last.Count && at.Boot != last.Boot):
		return false
	case ok && at == last:
		return true
	}
	s.last[inc] = at
	return s.save == nil || s.save(s.last) == nil
}

// countStart records durably that a peer is about to see this start. Until then the next start reuses its number, so a
// restored backup cannot overtake the number that its peers remember by restarting in isolation.
func (n *Node) countStart() error {
	if n.dir == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dir.ID.Unseen--
	return n.persist()
}

// introductions are the members that have noted this start. Followers do not call each other as a rule; if only the leader knew
// the newest start of a member, the next leader would go on with an older one. Only runJoin uses it.
type introductions struct {
	to    map[peers.Incarnation]bool
	tried time.Time
}

// introduce calls the members that have not noted this start yet, now and then while there are any. It notes theirs as well, so
// that of two members the one that started later sees to both.
func (n *Node) introduce(done *introductions) {
	c := n.consensus.Load()
	if n.dir == nil || c == nil || c.removed.Load() || time.Since(done.tried) < n.patience() {
		return
	}
	done.tried = time.Now()
	table := c.table()
	met := make([]bool, len(table))
	var wg sync.WaitGroup
	for i, m := range table {
		if m.Inc == n.inc || done.to[m.Inc] {
			continue
		}
		wg.Go(func() { // ends with the handshake, which says all there is to say
			conn, err := n.dial(peers.KindAsk, m.Peer, m.Inc, n.peerTimeout())
			if err == nil {
				conn.Close()
				met[i] = true
			}
		})
	}
	wg.Wait()
	for i, m := range table {
		if met[i] {
			done.to[m.Inc] = true
		}
	}
}

// dial opens a connection to one incarnation of a peer, unless either side knows a newer start of the other. If it is this one
// that is too old, the node has failed.
func (n *Node) dial(kind byte, peer string, inc peers.Incarnation, timeout time.Duration) (net.Conn, error) {
	p := n.preface(inc)
	p.Kind = kind
	c, v, err := n.caller().Dial(peer, p, timeout)
	if err != nil {
		n.heed(err)
		n.heedCertificate(peer, err)
		return nil, err
	}
	if !n.seen.check(v.Own, v.Start) {
		c.Close()
		return nil, peers.ErrStartsFell
	}
	return c, nil
}

// heed ends this node if a peer has said that it knows a newer start of it.
func (n *Node) heed(err error) {
	if n.dir != nil && errors.Is(err, peers.ErrStartsFell) {
		n.fail(errors.Join(err, n.dir.Refuse(err)))
	}
}
