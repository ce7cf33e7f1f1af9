package server

import (
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/locktable"
)

// keySetsFormat is the log format of the first release that serves key sets on protocol 1. An older member can apply their
// records, but as the leader it could neither renew nor release them.
const keySetsFormat = locktable.FormatReservations

// leaderState is the part of the hello that depends on the lock table. It is zero unless this node leads.
type leaderState struct {
	leading   bool
	resumable bool          // every member supports resumable acquires
	keySets   bool          // every member supports key sets
	since     time.Duration // when this node became the leader
	graceEnds time.Duration
}

// helloSource publishes the leaderState to the event loops, which must not wait for the table.
type helloSource struct {
	state   atomic.Pointer[leaderState]
	members atomic.Pointer[string] // raftglue.Role.Members, as of the last leadership
	changed func()                 // nil until the loops run
	// noKeySets is set, with the turn, unless every member is known to read keySetsFormat.
	noKeySets bool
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
		state = leaderState{
			leading: true, resumable: d.table.Version() >= joinsVersion, keySets: !d.hello.noKeySets,
			since: d.leadsSince, graceEnds: d.table.GraceLeft(0),
		}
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

// capabilities returns the extensions to advertise. Only an established leader knows that a member lacks one.
func (l leaderState) capabilities(now time.Duration) codec.Capabilities {
	established := l.leading && now >= l.since+joinsKnownAfter
	switch {
	case established && !l.resumable:
		return 0
	case established && !l.keySets:
		return codec.CanResume
	}
	return codec.CanResume | codec.CanKeySets
}

// needsNewerMembers reports whether r uses an extension that some member may lack. It runs with the turn.
func (d *decider) needsNewerMembers(r *request) bool {
	if r.flags&codec.Placed == 0 && r.kind != anExtension {
		return false
	}
	if r.set != nil && d.hello.noKeySets {
		return true
	}
	return d.table.Version() < joinsVersion
}

// hello describes this node to a client. It runs on the event loops.
func (s *Server) hello() codec.Hello {
	state, now := s.decider.hello.load(), s.decider.now()
	h := codec.Hello{Capabilities: state.capabilities(now), Leading: state.leading, Grace: max(0, state.graceEnds-now)}
	h.Sequence, h.Volatile = s.sequence()
	if s.member != nil {
		h.Addr = s.member.self.Addr
	}
	if members := s.decider.hello.members.Load(); members != nil && state.leading {
		h.Members = *members
	}
	return h
}
