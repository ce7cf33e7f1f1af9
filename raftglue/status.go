package raftglue

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/peers"
)

// Status is what a node knows of itself and its cluster, with what is for its metrics alone.
type Status struct {
	peers.Status
	// LeaderAddresses is Config.Addresses of the leader.
	LeaderAddresses string `json:"-"`
	// Commits is how long records proposed here took until they were committed and applied.
	Commits locktable.Histogram `json:"-"`
}

// Status looks at everything at once; some microseconds.
func (n *Node) Status() Status {
	i := n.now.Load()
	s := Status{Status: peers.Status{
		Formed: i.formed, Cluster: i.cluster, Node: n.cfg.NodeName, Slot: i.slot, Incarnation: n.inc.String(),
		Starts: n.starts, Durable: n.dir != nil, Role: "unformed", LeaderSlot: -1, Size: i.size, SinceContact: -1,
		SnapshotAge: -1,
	}}
	s.Ready, s.Reason = n.Ready()
	c := n.consensus.Load()
	if c == nil {
		return s
	}
	cfg := c.configuration()
	leading := c.leading.Load()
	role := n.roleNow(c, leading)
	s.Term, s.EntriesLost = role.Term, c.history.lost.Load()
	s.ChangePending = n.changePending(c, cfg)
	if role.Leader.Known {
		s.LeaderSlot, s.LeaderAddresses = role.Leader.Slot, role.Leader.Addresses
	}
	s.Replaying = c.replaying() // first, so that a figure from the replay is never taken for final
	s.HighestToken = n.cfg.Machine.HighestToken()
	s.CommitIndex, s.AppliedIndex, s.LastIndex = c.raft.CommitIndex(), c.raft.AppliedIndex(), c.raft.LastIndex()
	if s.Replaying {
		s.AppliedIndex = c.machineIndex()
	}
	s.Elections, s.RecordsInFlight = c.elections.Load(), int(c.unresolved.Load())
	s.LogEntries, s.LogBytes = c.stores.Size()
	if index, begun := c.stores.NewestSnapshot(); index > 0 {
		s.SnapshotIndex, s.SnapshotAge = index, time.Since(begun)
	}
	s.Commits = c.commits.histogram()
	if leading {
		if at := c.heard.majority.Load(); at != 0 {
			s.SinceContact = time.Since(c.heard.base) - time.Duration(at)
		}
	} else if last := c.raft.LastContact(); !last.IsZero() {
		s.SinceContact = time.Since(last)
	}
	s.Role = n.roleName(c, leading)
	s.Members = n.members(c, cfg, leading, s.CommitIndex)
	if i := slices.IndexFunc(s.Members, func(m peers.MemberStatus) bool { return m.Leader }); i >= 0 && role.Leader.Known {
		s.Leader = s.Members[i].Client
	}
	return s
}

func (n *Node) roleName(c *consensus, leading bool) string {
	seat, in := c.seat(n.raftID())
	switch {
	case c.history.lost.Load():
		return "stopped"
	case c.removed.Load():
		return "removed"
	case c.raft.State() == raft.Shutdown:
		return "stopped"
	case leading:
		return "leader"
	case !in || seat.Suffrage != raft.Voter:
		return "learner"
	case c.raft.State() == raft.Candidate:
		return "candidate"
	}
	return "follower"
}

func (n *Node) members(c *consensus, cfg raft.Configuration, leading bool, commit uint64) (out []peers.MemberStatus) {
	_, leader := c.raft.LeaderWithID()
	n.membership.mu.Lock()
	defer n.membership.mu.Unlock()
	for slot := range maxSlots {
		for _, s := range cfg.Servers {
			m, err := parseMember(s)
			if err != nil || m.Slot != slot {
				continue
			}
			e := peers.MemberStatus{
				Slot: m.Slot, Client: m.Client, Peer: m.Peer, Incarnation: m.Inc.String(), State: "voter",
				Leader: s.ID == leader, Self: m.Inc == n.inc,
			}
			if s.Suffrage != raft.Voter {
				e.State = "learner"
			}
			if si, ok := n.membership.sights[s.ID]; ok && leading {
				e.Seen, e.Live, e.Applied, e.SinceAnswer, e.Reads = true, si.live, si.applied, -1, max(si.reads, 1)
				if !si.answered.IsZero() {
					e.SinceAnswer = time.Since(si.answered)
				}
				behind := commit
				if si.live { // what was committed since it was asked, it may have too
					behind, e.LagTime = si.asked, si.meter.lag
					e.ClockKnown, e.ClockSkew = si.clockKnown, si.skew
				}
				if behind > si.applied {
					e.Lag = behind - si.applied
				}
			}
			out = append(out, e)
		}
	}
	return out
}
