package server

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/admin"
	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/locktable"
)

// A look at many keys has the turn for lookTime at a time, but for what the last part takes. Then nobody looks for lookRest times
// as long, so that each kind of look takes a sixth of the table's time in the long run, however many look.
const (
	lookTime = 200 * time.Microsecond
	lookRest = 5
)

// Time without looks counts as rest for later ones, up to these savings. So the dashboard gets its
// sample of the keys without a pause, and a scrape even a million queues.
const (
	keySavings   = time.Second
	queueSavings = 6 * time.Second
)

// longWalkKeys is after how many keys a walk shares its time with the other long walks only, so that
// a listing cannot delay the dashboard. It must exceed the keys that a quick search of admin visits.
const longWalkKeys = 1 << 17

// queuesPerLook take about lookTime.
const queuesPerLook = 512

// looks paces all who look at many keys.
type looks struct {
	sync.Mutex
	next time.Time // nobody looks before
}

// look runs f with the turn when it is its time; false: the server has ended.
func (l *looks) look(d *decider, savings time.Duration, f func()) bool {
	l.Lock()
	defer l.Unlock()
	if wait := time.Until(l.next); wait > 0 {
		<-time.After(wait)
	}
	run := d.call
	if d.waiting() {
		run = d.do // requests get a round between two looks, even without a rest
	}
	took := time.Duration(0)
	if !run(func() {
		from := d.now()
		f()
		took = d.now() - from
	}) {
		return false
	}
	saved := min(time.Since(l.next)-took, savings)
	l.next = time.Now().Add(lookRest*took - saved)
	return true
}

// walkQueues is WalkKeys for the keys that are waited for; see locktable.Table.WalkQueues.
func (l *looks) walkQueues(d *decider, withReservations bool, show func(*locktable.KeyView), between func() bool) bool {
	var walk *locktable.QueueWalk
	if !d.call(func() { walk = d.table.WalkQueues(withReservations) }) {
		return false
	}
	defer d.call(walk.Close)
	now := d.now()
	for more := true; more; {
		running := l.look(d, queueSavings, func() { more = walk.Step(now, queuesPerLook, show) })
		if !running || !between() {
			return false
		}
	}
	return true
}

// walkQueues implements admin.Config.WalkQueues.
func (s *Server) walkQueues(show func(*locktable.KeyView), between func() bool) bool {
	return s.queueLooks.walkQueues(s.decider, true, show, between)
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
		pace := &s.looks
		if shown > longWalkKeys {
			pace = &s.longLooks
		}
		if !pace.look(d, keySavings, func() {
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
	queue = make([]admin.Waiter, 0, most) // here, not with the turn
	s.decider.call(func() {
		now := s.decider.now()
		if v, ok = s.decider.table.ViewKey(now, name); !ok {
			return
		}
		s.decider.table.ViewQueue(now, name, most, func(by locktable.Session, waited time.Duration) {
			queue = append(queue, admin.Waiter{Session: by, Waited: waited})
		})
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
