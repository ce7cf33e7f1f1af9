package raftglue

import (
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// seenStarts remembers the newest start that this node has found at each member's address. An older start is rejected: its
// directory was restored from a backup, and has forgotten votes.
type seenStarts struct {
	mu   sync.Mutex
	last map[peers.Incarnation]peers.Start
	save func(map[peers.Incarnation]peers.Start) error // nil: in memory only
	log  *slog.Logger                                  // needed with save

	unsaved bool // the last save failed
}

// startAge relates a start to the newest known start of its incarnation.
type startAge int

const (
	knownStart startAge = iota
	newerStart
	olderStart // or another start with the same count
)

func (s *seenStarts) compare(inc peers.Incarnation, at peers.Start) startAge {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.compareLocked(inc, at)
}

func (s *seenStarts) compareLocked(inc peers.Incarnation, at peers.Start) startAge {
	last := s.last[inc]
	switch {
	case at.Count == 0, at == last: // without a data directory, an incarnation has only one start
		return knownStart
	case at.Count > last.Count:
		return newerStart
	}
	return olderStart
}

// check records a start that responded at its member's address, and reports whether it is the newest.
func (s *seenStarts) check(inc peers.Incarnation, at peers.Start) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := s.compareLocked(inc, at)
	if age == newerStart {
		s.last[inc] = at
		s.saveLocked()
	}
	return age != olderStart
}

// saveLocked tolerates a failure. The disks of all members fill at the same time, so one restart would otherwise end the others.
func (s *seenStarts) saveLocked() {
	if s.save == nil {
		return
	}
	err := s.save(s.last)
	switch {
	case err != nil && !s.unsaved:
		s.log.Warn("cannot record a peer's start; retrying, and keeping it in memory meanwhile", "error", err)
	case err == nil && s.unsaved:
		s.log.Info("the starts of all peers are recorded again")
	}
	s.unsaved = err != nil
}

// retrySave repeats a save that has failed.
func (s *seenStarts) retrySave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsaved {
		s.saveLocked()
	}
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
// the newest start of a member, the next leader would go on with an older one. The calls also resolve every member's name
// before an election needs it. Only runJoin uses it.
type introductions struct {
	to     map[peers.Incarnation]bool
	missed time.Time // when a member was last missed
}

// introduce calls the members that have not noted this start yet, now and then while there are any. It notes theirs as well, so
// that of two members the one that started later sees to both.
func (n *Node) introduce(done *introductions) {
	n.seen.retrySave()
	c := n.consensus.Load()
	if c == nil || c.removed.Load() || time.Since(done.missed) < n.patience() {
		return
	}
	table := c.table()
	met := make([]bool, len(table))
	var wg sync.WaitGroup
	for i, m := range table {
		if m.Inc == n.inc || done.to[m.Inc] {
			continue
		}
		wg.Go(func() { // ends with the handshake, which says all there is to say
			conn, _, err := n.dial(peers.KindAsk, m.Peer, m.Inc, n.peerTimeout())
			if err == nil {
				conn.Close()
				met[i] = true
			}
		})
	}
	wg.Wait()
	for i, m := range table {
		switch {
		case met[i]:
			done.to[m.Inc] = true
		case m.Inc != n.inc && !done.to[m.Inc]:
			done.missed = time.Now()
		}
	}
}

// dial opens a connection to one incarnation of a peer, unless either side knows a newer start of the other. If it is this one
// that is too old, the node has failed.
func (n *Node) dial(kind byte, peer string, inc peers.Incarnation, timeout time.Duration) (net.Conn, peers.Start, error) {
	p := n.preface(inc)
	p.Kind = kind
	c, v, err := n.caller().Dial(peer, p, timeout)
	n.heed(peer, err)
	if err != nil {
		n.heedCertificate(peer, err)
		return nil, v.Start, err
	}
	if !n.seen.check(v.Own, v.Start) {
		c.Close()
		return nil, v.Start, peers.ErrStartsFell
	}
	return c, v.Start, nil
}
