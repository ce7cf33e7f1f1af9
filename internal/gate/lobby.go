package gate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	crawlersPerSecond = 5
	// watchInterval is how often the gate reads its semaphore. Each reading lets crawlers pass for at most quietFor.
	watchInterval = time.Second
	quietFor      = 3 * watchInterval
	sweepInterval = time.Minute
)

// lobby lets a few crawlers and link previews pass while they overtake nobody.
type lobby struct {
	quietUntil atomic.Int64 // Unix nanoseconds; 0 while someone waits or the sale is not open

	mu     sync.Mutex
	second int64 // Unix time
	passed int   // in that second
}

func (l *lobby) sawWaiter() {
	if l.quietUntil.Load() != 0 { // every poll comes here, and a store would contend
		l.quietUntil.Store(0)
	}
}

// admitCrawler counts a crawler's request, if it may pass.
func (r *room) admitCrawler() bool {
	l, now := &r.lobby, r.cfg.Now()
	if now.UnixNano() >= l.quietUntil.Load() {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.second != now.Unix() {
		l.second, l.passed = now.Unix(), 0
	}
	l.passed++
	return l.passed <= crawlersPerSecond
}

// refresh reads the semaphore.
func (r *room) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.callTimeout)
	defer cancel()
	s, err := r.client.Semaphore(ctx, r.cfg.Semaphore)
	var quietUntil int64
	if err == nil && s.State == reservation.SemaphoreOpen && s.Waiting == 0 {
		quietUntil = r.cfg.Now().Add(quietFor).UnixNano()
	}
	r.lobby.quietUntil.Store(quietUntil)
	r.metrics.observeSemaphore(s, err)
}

// watch keeps the lobby current and forgets old visits, until ctx ends.
func (r *room) watch(ctx context.Context) {
	refreshes, sweeps := time.Tick(watchInterval), time.Tick(sweepInterval)
	r.refresh(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case <-refreshes:
			r.refresh(ctx)
		case <-sweeps:
			r.visits.sweep()
		}
	}
}
