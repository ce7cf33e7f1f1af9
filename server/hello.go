package server

import (
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// leaderState is the part of the hello that depends on the lock table. It is zero unless this node leads.
type leaderState struct {
	leading   bool
	format    uint8         // the log format that every member reads
	since     time.Duration // when this node became the leader
	graceEnds time.Duration
}

// helloSource publishes the leaderState to the event loops, which must not wait for the table.
type helloSource struct {
	state   atomic.Pointer[leaderState]
	changed func() // nil until the loops run
}

func (h *helloSource) load() leaderState {
	if state := h.state.Load(); state != nil {
		return *state
	}
	return leaderState{}
}

// publishHello must run, with the turn, before replies are published: a client attributes each grant to the token
// sequence of the last hello that it has read.
func (d *decider) publishHello() {
	var state leaderState
	if d.table.Leading() {
		state = leaderState{leading: true, format: d.table.Version(), since: d.leadsSince, graceEnds: d.table.GraceLeft(0)}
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

// supports reports whether to advertise an extension that needs the given log format. Only an established leader knows
// that a member lacks it.
func (l leaderState) supports(format uint8, now time.Duration) bool {
	return !l.leading || l.format >= format || now < l.since+joinsKnownAfter
}

func (l leaderState) capabilities(now time.Duration) (c codec.Capabilities) {
	if l.supports(joinsVersion, now) {
		c |= codec.CanResume | codec.CanKeySets
	}
	return c
}

// hello describes this node to a client. It runs on the event loops.
func (s *Server) hello() codec.Hello {
	state, now := s.decider.hello.load(), s.decider.now()
	h := codec.Hello{Capabilities: state.capabilities(now), Leading: state.leading, Grace: max(0, state.graceEnds-now)}
	h.Sequence, h.Volatile = s.sequence()
	if s.member != nil {
		h.Addr = s.member.self.Addr
	}
	return h
}
