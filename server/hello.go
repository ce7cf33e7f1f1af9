package server

import (
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// leaderState is the part of the hello that depends on the lock table. It is zero unless this node leads.
type leaderState struct {
	leading   bool
	graceEnds time.Duration
}

// helloSource publishes the leaderState to the event loops, which must not wait for the table.
type helloSource struct {
	state   atomic.Pointer[leaderState]
	members atomic.Pointer[string] // raftglue.Role.Members, as of the last leadership
	changed func()                 // nil until the loops run
}

func (h *helloSource) load() leaderState {
	if state := h.state.Load(); state != nil {
		return *state
	}
	return leaderState{}
}

// setMembers tells the clients of a serving leader that the members have changed. It runs with the turn.
func (h *helloSource) setMembers(members string) {
	before := h.members.Swap(&members)
	changed := before == nil || *before != members
	if changed && h.load().leading && h.changed != nil {
		h.changed()
	}
}

// publishHello must run, with the turn, before replies are published: a client attributes each grant to the token
// sequence of the last hello that it has read.
func (d *decider) publishHello() {
	var state leaderState
	if d.table.Leading() {
		state = leaderState{leading: true, graceEnds: d.table.GraceLeft(0)}
	}
	if state == d.hello.load() {
		return
	}
	published := state // allocates only on a change
	d.hello.state.Store(&published)
	if d.hello.changed != nil {
		d.hello.changed()
	}
}

// hello describes this node to a client. It runs on the event loops.
func (s *Server) hello() codec.Hello {
	state, now := s.decider.hello.load(), s.decider.now()
	h := codec.Hello{Capabilities: codec.CanResume | codec.CanKeySets, Leading: state.leading, Grace: max(0, state.graceEnds-now)}
	h.Sequence, h.Volatile = s.sequence()
	if s.member != nil {
		h.Addr = s.member.self.Addr
	}
	if members := s.decider.hello.members.Load(); members != nil && state.leading {
		h.Members = *members
	}
	return h
}
