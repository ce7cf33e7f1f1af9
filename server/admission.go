package server

import (
	"sync/atomic"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Commands in flight: read and not yet decided (PROTOCOL.md section 5).
const (
	maxAcquires = 4096 // with a gate: what comes while it is closed is refused
	maxReleases = 512  // a lane of their own: when it is full, whoever sends one is not read
)

// admission decides which commands are taken on, by how many are in flight over all loops. The loops count them in, whoever
// has the turn counts them out.
type admission struct {
	_        [128]byte // no other writer's line beside the counters
	acquires atomic.Int64
	closed   atomic.Bool // the gate of the acquires
	_        [128]byte
	releases atomic.Int64
	_        [128]byte
}

// enterAcquire counts an acquire in, unless the gate is closed. A patient one passes the gate as long as there is room: a join that
// returns to its place has waited before, and is not refused for those who have come since; one that is called off makes room.
func (g *admission) enterAcquire(patient bool) bool {
	if !patient && g.closed.Load() {
		return false
	}
	n := g.acquires.Add(1)
	if !locktable.GateCloses(int(n), maxAcquires) {
		return true
	}
	g.closed.Store(true)
	room := n <= maxAcquires // several loops may have seen the gate open at once
	if !room {
		g.acquires.Add(-1)
	}
	if locktable.GateOpens(int(g.acquires.Load()), maxAcquires) { // all others left just before it was closed, so none will open it
		g.closed.Store(false)
	}
	return room
}

// full says whether as many acquires are in flight as may be.
func (g *admission) full() bool { return g.acquires.Load() >= maxAcquires }

// enterRelease counts a release in if its lane has room.
func (g *admission) enterRelease() bool {
	if g.releases.Add(1) <= maxReleases {
		return true
	}
	g.releases.Add(-1)
	return false
}

// leave counts decided commands out.
func (g *admission) leave(acquires, releases int) {
	if acquires != 0 && locktable.GateOpens(int(g.acquires.Add(-int64(acquires))), maxAcquires) && g.closed.Load() {
		g.closed.Store(false)
	}
	if releases != 0 {
		g.releases.Add(-int64(releases))
	}
}
