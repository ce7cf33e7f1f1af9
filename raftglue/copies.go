package raftglue

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// A process that starts from a copy of a data directory has the member's incarnation, and often a higher start count. Only the
// address tells them apart: the member is the process that responds there.

// contacts is what this node's handshakes have shown about copies.
type contacts struct {
	mu       sync.Mutex
	welcomed map[string]bool       // peer addresses that have accepted this start
	logged   map[finding]bool      // so that retries do not fill the log
	since    map[finding]time.Time // of those that a stale name can explain
}

// finding is a rejection at a peer address: of this node's start, or of the dialer or joiner given.
type finding struct {
	peer   string
	dialer peers.Start
	joiner peers.Incarnation
	cause  error
}

func (c *contacts) noteWelcome(peer string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.welcomed == nil {
		c.welcomed = map[string]bool{}
	}
	c.welcomed[peer] = true
}

func (c *contacts) wasWelcome(peer string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.welcomed[peer]
}

// firstTime reports whether f has not been passed before.
func (c *contacts) firstTime(f finding) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logged == nil {
		c.logged = map[finding]bool{}
	}
	first := !c.logged[f]
	c.logged[f] = true
	return first
}

// awaitsName reports whether f is so recent that DNS may not yet have the new host of address.
// It only chooses the words of a rejection.
func (c *contacts) awaitsName(address string, f finding) bool {
	if !peers.HasHostName(address) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since == nil {
		c.since = map[finding]time.Time{}
	}
	if c.since[f].IsZero() {
		c.since[f] = time.Now()
	}
	return time.Since(c.since[f]) < peers.NameDelay
}

// errStaleName is the cause of a finding for which awaitsName holds.
var errStaleName = errors.New("the name may be stale")

// judgeStart decides whether a dialer is the current start of its incarnation. A newer start of a member is accepted once it has
// responded at the member's address. That of any other node is accepted without being recorded.
func (n *Node) judgeStart(p *peers.Preface) peers.VerdictCode {
	switch n.seen.compare(p.Own, p.Start) {
	case knownStart:
		return peers.Welcome
	case olderStart:
		return peers.StartsFell
	case newerStart:
	}
	member, isMember := n.memberOf(p.Own)
	if !isMember {
		return peers.Welcome
	}
	err := n.findAtAddress(member, p.Start)
	if err != nil {
		n.logUnconfirmed(member, p.Start, err)
		return peers.Unconfirmed
	}
	if !n.seen.check(p.Own, p.Start) {
		return peers.StartsFell
	}
	return peers.Welcome
}

// logUnconfirmed logs why a start of member was rejected. No stale name explains two running starts.
func (n *Node) logUnconfirmed(member peers.Member, start peers.Start, err error) {
	early := finding{peer: member.Peer, dialer: start, cause: errStaleName}
	if !errors.Is(err, errOtherStart) && n.contacts.awaitsName(member.Peer, early) {
		if n.contacts.firstTime(early) {
			n.log.Info("a member has restarted; waiting for DNS to lead to it", "member", member.Client, "error", err)
		}
		return
	}
	if n.contacts.firstTime(finding{peer: member.Peer, dialer: start}) {
		n.log.Warn("rejected a process that has a member's identity but does not respond at its address; if it was started "+
			"from a copy, stop it", "member", member.Client, "error", err)
	}
}

func (n *Node) memberOf(inc peers.Incarnation) (peers.Member, bool) {
	c := n.consensus.Load()
	if c == nil {
		return peers.Member{}, false
	}
	table := c.table()
	i := slices.IndexFunc(table, func(m peers.Member) bool { return m.Inc == inc })
	if i < 0 {
		return peers.Member{}, false
	}
	return table[i], true
}

var errOtherStart = errors.New("another start of that member responds there")

// findAtAddress returns nil if the given start responds at the member's address. It dials without an identity, as the command
// line does, or two members that had both restarted would call each other back forever.
func (n *Node) findAtAddress(m peers.Member, start peers.Start) error {
	anonymous := peers.Preface{Kind: peers.KindAsk, Meant: m.Inc, Slot: -1}
	conn, verdict, err := n.caller().Dial(m.Peer, anonymous, n.peerTimeout())
	if err != nil {
		return err
	}
	_ = conn.Close() // the handshake has said everything
	if verdict.Start != start {
		return errOtherStart
	}
	return nil
}

// heed acts on the outcome of a connection to a peer. If the peer knows a newer start of this member, this node's directory was
// restored, and the node ends. That does not follow if the peer has accepted this start before: the newer one then began while
// this node was running.
func (n *Node) heed(peer string, err error) {
	fell := errors.Is(err, peers.ErrStartsFell)
	_, refused := errors.AsType[*peers.Refused](err)
	switch {
	case n.dir == nil:
	case err == nil, refused:
		n.contacts.noteWelcome(peer)
	case fell && !n.contacts.wasWelcome(peer):
		n.fail(errors.Join(err, n.dir.Refuse(err)))
	case fell && n.contacts.firstTime(finding{peer: peer, cause: peers.ErrStartsFell}):
		n.log.Error("a peer has taken a copy of this member for the member; stop the copy, and do not restart this node yet "+
			"(CHANGELOG.md, \"An older member has accepted a copy\")", "peer", peer)
	case errors.Is(err, peers.ErrUnconfirmed):
		n.logRejection(peer)
	}
}

// logRejection is logUnconfirmed on the side of the rejected node.
func (n *Node) logRejection(peer string) {
	early := finding{peer: peer, cause: errStaleName}
	if n.contacts.awaitsName(n.cfg.Self, early) {
		if n.contacts.firstTime(early) {
			n.log.Info("a peer does not find this node under its name yet; waiting for DNS", "peer", peer)
		}
		return
	}
	if n.contacts.firstTime(finding{peer: peer, cause: peers.ErrUnconfirmed}) {
		n.log.Warn("a peer rejected this node", "peer", peer, "error", peers.ErrUnconfirmed,
			"advice", "if this node was started from a copy of the member's data directory, stop it")
	}
}
