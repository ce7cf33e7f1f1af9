package queue

import (
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// maxPlaces bounds the waiters that one gate counts. Further ones join without being counted.
const maxPlaces = 1 << 20

// places limits the waiters from each client network. A limit on the rate of joins would not do: an hour's countdown would still give
// a script thousands of lots, and a lower rate would shut out a stadium.
type places struct {
	opts *Options

	mu      sync.Mutex
	waiters map[uint64]countedPlace // by visitor
	counts  map[netip.Prefix]int
	reads   int // of the semaphore, that have begun
	file    placesFile
}

type countedPlace struct {
	from  netip.Prefix
	until time.Time
	seen  int       // places.reads when the server last confirmed the place; notSeen before that
	saved time.Time // until, as the file has it; zero if it lacks the place
}

const notSeen = math.MaxInt

// enter reports whether v may join, and counts its place.
func (s *places) enter(v ticket.Visitor, from netip.Prefix) bool {
	if !from.IsValid() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, counted := s.waiters[v.ID]; counted {
		return true
	}
	if s.counts[from] >= s.opts.PlacesPerAddress {
		return false
	}
	s.count(v.ID, countedPlace{from: from, until: s.opts.Now().Add(IdleTimeout), seen: notSeen})
	return true
}

// count adds a place that is not counted yet. It needs mu.
func (s *places) count(id uint64, counted countedPlace) {
	if len(s.waiters) < maxPlaces {
		s.waiters[id] = counted
		s.counts[counted.from]++
	}
}

// notice counts the place of a waiter who has polled from that network, unless it is counted. That waiter has joined through another
// gate, or through a predecessor without a file.
func (s *places) notice(v ticket.Visitor, p Place, from netip.Prefix) {
	waits := p.State == StateWaiting || p.State == StateCountdown || p.State == StatePaused
	if !waits || !from.IsValid() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, counted := s.waiters[v.ID]; !counted {
		s.count(v.ID, countedPlace{from: from, until: s.opts.Now().Add(IdleTimeout), seen: s.reads})
	}
}

// update counts a place until its turn, so that neither a closed tab nor an admission at another gate blocks its neighbors.
func (s *places) update(v ticket.Visitor, p Place) {
	if s.opts.PlacesPerAddress == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	counted, ok := s.waiters[v.ID]
	if !ok {
		return
	}
	// A join that met an outage may have succeeded, and so stays counted.
	notJoined := v.Serial == 0 && p.State != StateOutage
	if notJoined || p.State == StateAdmitted || p.State == StateLost {
		s.forget(v.ID)
		return
	}
	wait := IdleTimeout
	if p.State == StateWaiting && p.ETA != nil {
		wait = min(wait, time.Duration(*p.ETA)*time.Second+nearETA)
	}
	counted.until = s.opts.Now().Add(wait)
	if v.Serial != 0 {
		counted.seen = s.reads
	}
	if counted.saved.IsZero() || counted.until.Sub(counted.saved).Abs() > placeDrift {
		counted.saved = counted.until
		s.save(v.ID, counted)
	}
	s.waiters[v.ID] = counted
}

// beginRead numbers a read of the semaphore, for endRead.
func (s *places) beginRead() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	return s.reads
}

// endRead forgets the earlier places if they are all gone or have had their turn, as after a purge. Otherwise closed tabs would keep
// their neighbors out of an empty room.
func (s *places) endRead(read int, room reservation.Semaphore) {
	passedOver := room.State == reservation.SemaphoreOpen && room.Waiting == room.Away
	if room.Waiting > 0 && !passedOver {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, counted := range s.waiters {
		if counted.seen < read {
			s.forget(id)
		}
	}
}

// forget needs mu.
func (s *places) forget(id uint64) {
	counted := s.waiters[id]
	from := counted.from
	if !counted.saved.IsZero() && s.opts.Now().Before(counted.saved) {
		s.save(id, countedPlace{from: from, until: time.Unix(0, 0)})
	}
	delete(s.waiters, id)
	s.counts[from]--
	if s.counts[from] == 0 {
		delete(s.counts, from)
	}
}

func (s *places) sweep() {
	now := s.opts.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, counted := range s.waiters {
		if now.After(counted.until) {
			s.forget(id)
		}
	}
	if s.file.isStale(len(s.waiters)) {
		s.rewrite()
	}
}

// crowdedOut returns the place of a visitor who may not join because of Options.PlacesPerAddress.
func (q *Queue) crowdedOut(from netip.Prefix) Place {
	q.opts.Faults.Warn("an address has reached --places-per-address; if it is a proxy's, see --trusted-proxies", "error", from.String())
	return Place{State: StateFull, SharedAddress: true, PollAfter: q.hints.whileCrowdedOut(q.opts.Now())}
}
