package gate

import (
	"context"
	"time"
)

const (
	// watchInterval is how often the gate reads its semaphore, for the metrics and the notice.
	watchInterval = time.Second
	// sweepInterval is how often it looks for visits to confirm, and for records to forget.
	sweepInterval = 5 * time.Second
)

// every calls f at once and then periodically, until ctx ends.
func every(ctx context.Context, interval time.Duration, f func(context.Context)) {
	ticks := time.Tick(interval)
	for ctx.Err() == nil {
		f(ctx)
		select {
		case <-ctx.Done():
		case <-ticks:
		}
	}
}

func (g *Gate) watchSemaphore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, g.cfg.timeouts.call)
	defer cancel()
	read := g.room.places.beginRead()
	s, err := g.room.client.Semaphore(ctx, g.cfg.Semaphore)
	if err == nil {
		g.room.places.endRead(read, s)
	}
	g.metrics.observeSemaphore(s, err)
	g.room.notice.update(s, err)
}

func (g *Gate) sweep(ctx context.Context) {
	g.guests.sweep(g.cfg.Now())
	g.room.places.sweep()
	g.room.visits.sweep(ctx)
}
