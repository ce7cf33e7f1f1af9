package gate

import (
	"context"
	"net/http"
	"slices"
	"sync"
)

// sockets are the open WebSockets. A shop may sell through one, so it must not last into a room for
// which its client has not waited.
type sockets struct {
	mu   sync.Mutex
	open map[*socket]bool
}

type socket struct {
	room  string // empty outside the rooms
	phase *phase // the latest in which it may be open
	cut   context.CancelFunc
}

// serve has k serve an upgrade that arrived in this phase.
func (s *sockets) serve(k keeper, p *phase, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	opened := &socket{room: k.roomName(), phase: p, cut: cancel}
	s.add(opened)
	defer s.remove(opened)
	k.ServeHTTP(w, r.WithContext(ctx))
}

func (s *sockets) add(opened *socket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*socket]bool{}
	}
	s.open[opened] = true
}

func (s *sockets) remove(closed *socket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, closed)
}

// cutOvertaken cuts the sockets that are in no room of this phase, if a room has gone on meanwhile.
func (s *sockets) cutOvertaken(now *phase) {
	s.mu.Lock()
	defer s.mu.Unlock()
	overtaken := map[*phase]bool{now: false} // sockets are many, and their phases few
	for open := range s.open {
		if _, known := overtaken[open.phase]; !known {
			overtaken[open.phase] = now.protectsMoreThan(open.phase)
		}
		if overtaken[open.phase] && findRoom(now.rooms, open.room) == nil {
			open.cut()
		}
		open.phase = now
	}
}

// protectsMoreThan reports whether p has a room that the earlier phase lacked, or had on other paths.
func (p *phase) protectsMoreThan(earlier *phase) bool {
	return slices.ContainsFunc(p.rooms, func(r *room) bool {
		former := findRoom(earlier.rooms, r.roomName())
		return former == nil || !former.area.HasPathsOf(r.area)
	})
}
