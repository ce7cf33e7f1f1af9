package gate

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// renewInterval is the least time between two renewals of a permit, unless the visit is shorter than two of them.
	renewInterval = 30 * time.Second
	// gracePeriod is how long requests still pass after a visit has ended, so that a buyer sees the result of a checkout.
	gracePeriod = 2 * time.Minute
	// maxVisits bounds the visits that one gate remembers. Forgetting one costs a renewal, which finds out again whether it has ended.
	maxVisits = 1 << 18
	// releaseAttempts bounds the calls that free one permit. Each lasts the client's RetryFor, which an election can exceed.
	releaseAttempts = 12
)

type permit struct{ id, serial uint64 }

// visit is what this gate knows beyond the cookie.
type visit struct {
	admitted time.Time
	renewAt  time.Time
	end      time.Time         // at the latest
	ended    reservation.Cause // set once this gate has seen the permit end
}

// visits tracks admitted buyers. No method waits for the server.
type visits struct {
	cfg      *Config
	client   *reservation.Client
	calls    sync.WaitGroup  // renewals and releases
	draining context.Context // ends the attempts to release

	mu    sync.Mutex
	known map[permit]*visit
}

func (s *visits) renewInterval() time.Duration { return min(renewInterval, s.cfg.Visit/2) }

// lookup returns the record of an admitted visitor, which it creates if necessary. mu is held.
func (s *visits) lookup(v visitor) *visit {
	key := permit{v.id, v.serial}
	if known, ok := s.known[key]; ok {
		return known
	}
	if len(s.known) >= maxVisits {
		for arbitrary := range s.known {
			delete(s.known, arbitrary)
			break
		}
	}
	admitted := time.UnixMilli(v.admitted)
	created := &visit{admitted: admitted, renewAt: admitted.Add(s.renewInterval()), end: admitted.Add(s.cfg.MaxVisit)}
	s.known[key] = created
	return created
}

// begin admits a visitor whose permit is held for the remaining time. A replayed cookie keeps its first time of admission.
func (s *visits) begin(v visitor, remaining time.Duration) visitor {
	now := s.cfg.Now()
	v.admitted = now.UnixMilli()
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(v)
	if remaining < visit.renewAt.Sub(now) { // the grant was claimed long ago, and that response was lost
		visit.renewAt = now
	}
	v.admitted = visit.admitted.UnixMilli()
	return v
}

// use reports whether the visitor may pass, and if not, why. It renews the permit in the background when that is due.
func (s *visits) use(v visitor) (admitted bool, ended reservation.Cause) {
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(v)
	left := visit.end.Sub(now)
	if left <= -gracePeriod {
		if visit.ended == "" {
			return false, reservation.CauseExpired
		}
		return false, visit.ended
	}
	if left > 0 && visit.ended == "" && !now.Before(visit.renewAt) {
		visit.renewAt = now.Add(s.renewInterval())
		s.calls.Go(func() { s.renew(v, min(s.cfg.Visit, left)) }) // ends within the client's RetryFor
	}
	return true, ""
}

// renew ends the visit only if the server says why the permit is gone. A server that has lost its state cannot, and that is an outage.
func (s *visits) renew(v visitor, lease time.Duration) {
	err := s.client.Ref(v.reference(), v.serialText()).Renew(context.Background(), lease)
	if e, ok := errors.AsType[*reservation.Error](err); ok && e.Ended != "" {
		s.markEnded(v, e.Ended)
	}
}

// finish frees the permit in the background. If that fails, its lease runs out.
func (s *visits) finish(v visitor) {
	if s.markEnded(v, reservation.CauseReleased) {
		s.calls.Go(func() { s.release(v) }) // ends after releaseAttempts, or when the gate stops
	}
}

func (s *visits) release(v visitor) {
	for range releaseAttempts {
		err := s.client.Ref(v.reference(), v.serialText()).End(context.Background())
		transient := errors.Is(err, reservation.ErrIndeterminate) || errors.Is(err, reservation.ErrBusy)
		if !transient || s.draining.Err() != nil {
			return
		}
	}
}

// markEnded starts the grace period, and reports whether the visit was still running.
func (s *visits) markEnded(v visitor, cause reservation.Cause) bool {
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	visit := s.lookup(v)
	if visit.ended != "" || !now.Before(visit.end) {
		return false
	}
	visit.end, visit.ended = now, cause
	return true
}

// sweep forgets the visits that their cookies alone no longer admit.
func (s *visits) sweep() {
	oldest := s.cfg.Now().Add(-s.cfg.MaxVisit - gracePeriod)
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, visit := range s.known {
		if visit.admitted.Before(oldest) {
			delete(s.known, key)
		}
	}
}
