package server

import (
	"context"
	"errors"
	"net"

	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// walkQueues is WalkKeys for the keys that are waited for; see locktable.Table.WalkQueues. look runs each step.
func walkQueues(d *decider, look func(step func()) bool, withReservations bool, show func(*locktable.KeyView), between func() bool) bool {
	var walk *locktable.QueueWalk
	if !d.call(func() { walk = d.table.WalkQueues(withReservations) }) {
		return false
	}
	defer d.call(walk.Close)
	now := d.now()
	for more := true; more; {
		running := look(func() { more = walk.Step(now, queuesPerLook, show) })
		if !running || !between() {
			return false
		}
	}
	return true
}

// walkQueues implements admin.Config.WalkQueues.
func (s *Server) walkQueues(show func(*locktable.KeyView), between func() bool) bool {
	look := func(step func()) bool { return s.pacer.look(s.decider, quickCredit, step) }
	return walkQueues(s.decider, look, true, show, between)
}

// WalkKeys is admin.Source's.
func (s *Server) WalkKeys(show func(*locktable.KeyView), between func() bool) bool {
	d := s.decider
	now := d.now()
	shown := 0
	count := func(v *locktable.KeyView) {
		shown++
		show(v)
	}
	for shard := 0; shard < locktable.Shards; {
		credit := quickCredit
		if shown > longWalkKeys {
			credit = scanCredit
		}
		if !s.pacer.look(d, credit, func() {
			for until := d.now() + lookTime; shard < locktable.Shards && d.now() < until; shard++ {
				d.table.View(now, shard, count)
			}
		}) || between != nil && !between() {
			return false
		}
	}
	return true
}

// Changes is admin.Source's.
func (s *Server) Changes(next *admin.Notes) (before *admin.Notes) {
	if !s.decider.call(func() {
		before, s.notes = s.notes, next
		if next == nil {
			s.decider.table.SetChanged(nil)
		} else {
			s.decider.table.SetChanged(next.Add)
		}
	}) || before == nil {
		return &admin.Notes{}
	}
	return before
}

// Key is admin.Source's.
func (s *Server) Key(name []byte, most int) (v locktable.KeyView, queue []admin.Waiter, ok bool) {
	s.decider.call(func() {
		now := s.decider.now()
		v, ok = s.decider.table.ViewKey(now, name)
		queue = s.decider.table.ViewQueue(now, name, most)
	})
	return v, queue, ok
}

// Connections is admin.Source's.
func (s *Server) Connections(ctx context.Context, of []locktable.Session) []admin.Connection {
	ids := make([]eventloop.SessionID, len(of))
	for i, id := range of {
		ids[i] = eventloop.SessionID(id)
	}
	found := make([]admin.Connection, len(of))
	for i, p := range s.engine.Peers(ctx, ids) {
		found[i] = admin.Connection(p)
	}
	return found
}

// Leads is admin.Source's.
func (s *Server) Leads() (leads bool) {
	if s.member == nil {
		return true
	}
	s.decider.call(func() { leads = s.decider.table.Leading() })
	return leads
}

var errAlone = errors.New("server: a standalone node has no other members")

// Leader is admin.Source's.
func (s *Server) Leader(ctx context.Context) (net.Conn, error) {
	if s.node == nil {
		return nil, errAlone
	}
	return s.node.VisitLeader(ctx)
}
