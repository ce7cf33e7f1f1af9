package raftglue

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// succession notes who led before whom, so that the log says why leadership changed. It belongs to the role watcher.
type succession struct {
	node     *Node
	c        *consensus
	observed chan raft.Observation
	term     uint64        // led by this node last
	before   raft.ServerID // who led last; this node only once it leads no longer; empty: nobody known
	silent   time.Duration // how long that one had not been heard when this node stood for election last
}

// observe has Raft tell of changes that concern leadership, until the function returned is called.
func (n *Node) observe(c *consensus) (*succession, func()) {
	s := &succession{node: n, c: c, observed: make(chan raft.Observation, 16)} // Raft drops what does not fit
	o := raft.NewObserver(s.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	c.raft.RegisterObserver(o)
	s.look() // what was told before is missed
	return s, func() { c.raft.DeregisterObserver(o) }
}

// look takes note of who leads now.
func (s *succession) look() {
	if _, id := s.c.raft.LeaderWithID(); id != "" && id != s.node.raftID() {
		s.before = id
	}
}

func (s *succession) note(o raft.Observation) {
	if o.Data == raft.Candidate {
		s.silent = time.Since(s.c.raft.LastContact())
	}
	s.look()
}

// gained logs that this node leads, and why.
func (s *succession) gained() {
	for len(s.observed) > 0 {
		s.note(<-s.observed)
	}
	s.term = s.c.raft.CurrentTerm()
	reason := fmt.Sprintf("no heartbeat from %s for %v", slotOf(s.before), s.silent.Round(time.Millisecond))
	switch {
	case s.before == "":
		reason = "there was no leader"
	case s.before == s.node.raftID():
		reason = "re-elected"
	case s.silent < s.node.cfg.Election:
		reason = slotOf(s.before) + " transferred leadership"
	}
	s.node.log.Info("became leader", "term", s.term, "reason", reason)
}

// lost logs that this node leads no longer, and why.
func (s *succession) lost() {
	s.before = s.node.raftID()
	s.look()
	if s.node.standalone {
		return // it has no quorum to lose, and has logged why it stops
	}
	level, reason := slog.LevelWarn, "lost contact with the quorum"
	if to := s.c.handedTo.Swap(nil); to != nil {
		level, reason = slog.LevelInfo, "transferred leadership to "+slotOf(*to)
	} else {
		if now := s.c.raft.CurrentTerm(); now > s.term {
			reason = fmt.Sprintf("another node started an election in term %d", now)
		}
		reason += ": " + s.c.lastHeard(s.node.raftID())
	}
	s.node.log.Log(context.Background(), level, "lost leadership", "led_term", s.term, "reason", reason)
}

// lastHeard says when this node, as leader, last heard each of the others, and whether it stood still itself.
func (c *consensus) lastHeard(self raft.ServerID) string {
	var heard []string
	voters, _ := c.voters(self)
	for _, v := range voters {
		if ago, ok := c.heard.peer(v); ok {
			heard = append(heard, fmt.Sprintf("%s last acknowledged a message sent %v ago", slotOf(v), ago.Round(time.Millisecond)))
		} else {
			heard = append(heard, slotOf(v)+" has never responded")
		}
	}
	out := strings.Join(heard, ", ")
	if paused := c.paused.lately(time.Second); paused > 0 {
		out += fmt.Sprintf("; this process was paused for %v", paused.Round(time.Millisecond))
	}
	return out
}

// pauses notes when this process was not run for a while, be it by its machine or by that one's host: whoever stood still has
// not heard the others either.
type pauses struct {
	ended atomic.Pointer[time.Time]
	took  atomic.Int64
}

// notedPause is the shortest pause that is kept: shorter ones are everyday life on a busy machine.
const notedPause = 50 * time.Millisecond

func (p *pauses) note(took time.Duration) {
	if took >= notedPause {
		now := time.Now()
		p.took.Store(int64(took))
		p.ended.Store(&now)
	}
}

// lately is the latest pause that ended within d; 0: there was none.
func (p *pauses) lately(d time.Duration) time.Duration {
	if at := p.ended.Load(); at == nil || time.Since(*at) > d {
		return 0
	}
	return time.Duration(p.took.Load())
}

func slotOf(id raft.ServerID) string {
	slot, _, _ := strings.Cut(string(id), "@")
	return "slot " + slot
}
