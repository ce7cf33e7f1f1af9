package raftglue

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/peers"
)

// A link with a wrong MTU carries heartbeats and votes, but no large entries, so Raft keeps a
// leader that cannot commit. Missing entries prove nothing, because disks, snapshots and slow
// links delay them too. They only prompt a probe; see "Lost packets" in DESIGN.md.

const (
	// probeEvery is the shortest time between two probes of a link that works.
	probeEvery = time.Second
	// abstainTimeouts is for how many peer timeouts a leader that resigned stays out of elections,
	// unless its links heal. It outlasts the resignation of a successor with the same fault.
	abstainTimeouts = 10

	adviceMTU = "check the MTU between the members"
)

var errAbstains = errors.New("raftglue: this node stays out of elections while its links lose large packets")

// links is what probes have shown. Any goroutine may use it.
type links struct {
	mu      sync.Mutex
	blocked []raft.ServerID // followers that lost the leader's latest probe
}

func (l *links) isBlocked(id raft.ServerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.blocked, id)
}

func (l *links) setBlocked(ids []raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked = ids
}

// losesLargePackets probes the link to a peer. The result counts only if heartbeats show that the
// peer's process is running.
func (n *Node) losesLargePackets(peer string) bool {
	err := n.caller().Probe(peer, n.preface(peers.Incarnation{}), n.rpcTimeout())
	return errors.Is(err, peers.ErrProbeLost)
}

// probeAll probes members concurrently, and returns those whose links lose large packets.
func (n *Node) probeAll(c *consensus, ids []raft.ServerID) (blocked []raft.ServerID) {
	lost := make([]bool, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		seat, _ := c.seat(id)
		if m, err := parseMember(seat); err == nil {
			wg.Go(func() { lost[i] = n.losesLargePackets(m.Peer) }) // ends with its probe
		}
	}
	wg.Wait()
	for i, id := range ids {
		if lost[i] {
			blocked = append(blocked, id)
		}
	}
	return blocked
}

// watchLinks makes a leader resign whose entries do not arrive; Node.Stop ends it.
func (n *Node) watchLinks(c *consensus) {
	for {
		began, delay := time.Now(), n.cfg.Election/2
		if n.checkFollowerLinks(c) {
			delay = probeEvery - time.Since(began)
		}
		if !pause.For(delay, n.stop) {
			return
		}
	}
}

// checkFollowerLinks probes a leader's links if a voter answers heartbeats, but does not replicate.
// It reports whether it has probed.
func (n *Node) checkFollowerLinks(c *consensus) bool {
	term := c.raft.CurrentTerm()
	voters, _ := c.voters(n.raftID())
	replicates := func(id raft.ServerID) bool { return c.heard.replicates(id, n.peerTimeout()) }
	answers := func(id raft.ServerID) bool { return c.heard.answers(id, n.peerTimeout()) }
	overdue := func(id raft.ServerID) bool { return answers(id) && !replicates(id) }
	if !c.leadsIn(term) || !slices.ContainsFunc(voters, overdue) {
		c.links.setBlocked(nil)
		return false
	}
	// All are probed, because the others may be about to become overdue.
	blocked := slices.DeleteFunc(n.probeAll(c, voters), replicates)
	usable := 0
	for _, id := range voters {
		switch {
		case !answers(id):
		case !slices.Contains(blocked, id):
			usable++
		case !c.links.isBlocked(id):
			n.log.Warn("a member answers heartbeats, but large packets are lost: "+adviceMTU, "member", string(id))
		}
	}
	c.links.setBlocked(blocked)
	if successorMayCommit(len(voters)+1, usable, len(blocked)) && c.leadsIn(term) {
		n.resignAndAbstain(c, term, blocked)
	}
	return true
}

// successorMayCommit reports whether a leader with that many usable and blocked followers has no
// quorum, while those followers have one without it. Otherwise an election would gain nothing, and
// cost connected waiters their places.
func successorMayCommit(voters, usable, blocked int) bool {
	quorum := majority(voters)
	return 1+usable < quorum && usable+blocked >= quorum
}

// resignAndAbstain ends the leadership, and keeps this node from winning it back with its longer
// log. The abstention has a limit because every member may have the fault.
func (n *Node) resignAndAbstain(c *consensus, term uint64, blocked []raft.ServerID) {
	c.trans.abstains.Store(true)
	defer c.trans.abstains.Store(false)
	n.resign(c, term, "entries do not reach a quorum, because large packets are lost: "+adviceMTU)
	end := time.Now().Add(abstainTimeouts * n.peerTimeout())
	for len(blocked) > 0 && time.Now().Before(end) && !n.stopping() {
		blocked = n.probeAll(c, blocked)
	}
}

// checkLeaderLink probes the link of a follower that lags behind its leader, or cannot find out.
// It reports whether the link loses large packets.
func (n *Node) checkLeaderLink(c *consensus, leader string, own *ownLag) bool {
	follows := func() bool {
		return !c.leading.Load() && n.leaderPeer() == leader && time.Since(c.raft.LastContact()) < n.peerTimeout()
	}
	if time.Since(own.probed) < probeEvery || !follows() {
		return false
	}
	if !n.losesLargePackets(leader) {
		own.probed = time.Now()
		n.ready.blockedFrom.Store(nil)
		return false
	}
	if !follows() {
		return false
	}
	if !n.ready.isBlockedFrom(leader) {
		n.log.Warn("not ready", "reason", blockedReason(leader))
	}
	n.ready.blockedFrom.Store(&leader)
	return true
}

func (r *readiness) isBlockedFrom(leader string) bool {
	from := r.blockedFrom.Load()
	return from != nil && *from == leader
}

func blockedReason(peer string) string {
	return fmt.Sprintf("large packets between this node and %s are lost: %s", peer, adviceMTU)
}
