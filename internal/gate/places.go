package gate

import (
	"net/netip"
	"sync"
	"time"
)

// maxPlaces bounds the waiters that one gate counts. Further ones join without being counted.
const maxPlaces = 1 << 20

// places limits the waiters from each client network. A limit on the rate of joins would not do: an hour's countdown would still give
// a script thousands of lots, and a lower rate would shut out a stadium.
type places struct {
	cfg *Config

	mu      sync.Mutex
	waiters map[uint64]countedPlace // by visitor
	counts  map[netip.Prefix]int
}

type countedPlace struct {
	from  netip.Prefix
	until time.Time
}

// placesNetwork is zero unless places are limited.
func (q *request) placesNetwork() netip.Prefix {
	if q.gate.cfg.PlacesPerAddress == 0 {
		return netip.Prefix{}
	}
	return q.clientNetwork()
}

// enter reports whether v may join, and counts its place.
func (s *places) enter(v visitor, from netip.Prefix) bool {
	if !from.IsValid() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, counted := s.waiters[v.id]; counted {
		return true
	}
	if s.counts[from] >= s.cfg.PlacesPerAddress {
		return false
	}
	if len(s.waiters) < maxPlaces {
		s.waiters[v.id] = countedPlace{from, s.cfg.Now().Add(idleTimeout)}
		s.counts[from]++
	}
	return true
}

// update counts a place until its turn, so that neither a closed tab nor an admission at another gate blocks its neighbors.
func (s *places) update(v visitor, p place) {
	if s.cfg.PlacesPerAddress == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	counted, ok := s.waiters[v.id]
	if !ok {
		return
	}
	// A join that met an outage may have succeeded, and so stays counted.
	notJoined := v.serial == 0 && p.State != stateOutage
	if notJoined || p.State == stateAdmitted || p.State == stateLost {
		s.forget(v.id)
		return
	}
	wait := idleTimeout
	if p.State == stateWaiting && p.ETA != nil {
		wait = min(wait, time.Duration(*p.ETA)*time.Second+nearETA)
	}
	counted.until = s.cfg.Now().Add(wait)
	s.waiters[v.id] = counted
}

// forget needs mu.
func (s *places) forget(id uint64) {
	from := s.waiters[id].from
	delete(s.waiters, id)
	s.counts[from]--
	if s.counts[from] == 0 {
		delete(s.counts, from)
	}
}

func (s *places) sweep() {
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, counted := range s.waiters {
		if now.After(counted.until) {
			s.forget(id)
		}
	}
}
