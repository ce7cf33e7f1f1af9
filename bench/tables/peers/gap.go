package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/slow"
)

const (
	// acquireEvery is the time between the starts of two acquires, and so the resolution of a gap.
	acquireEvery = 20 * time.Millisecond
	// steadyGrants is how many acquires must succeed before a fault, and again after it: those of one second.
	steadyGrants = int(time.Second / acquireEvery)
	// resumeWithin is how long those may take.
	resumeWithin = 20 * time.Second
	// measurementWithin bounds the start of a cluster, the fault and both waits.
	measurementWithin = 2 * time.Minute
)

// locker acquires a key that nobody has used, calls granted, and releases it. It gives up when ctx ends.
type locker func(ctx context.Context, key string, granted func())

// outcome is what a service did under a fault.
type outcome struct {
	gap     time.Duration // the longest, if grants resumed
	resumed bool
	exited  bool // a member has, by itself
}

// grantLog has the times of grants. It is safe for concurrent use.
type grantLog struct {
	began time.Time

	mu      sync.Mutex
	asked   []time.Duration
	granted []time.Duration // by the same index
}

func (g *grantLog) now() time.Duration { return time.Since(g.began) }

// observe injects a fault under an open load, which starts acquires at a fixed rate. A request that hangs therefore delays no other, and
// no timeout of ours decides a gap.
func observe(ctx context.Context, lock locker, inject func() error) (outcome, error) {
	log := &grantLog{began: time.Now()}
	var load sync.WaitGroup
	defer load.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	load.Go(func() { // ends with ctx
		for n := 0; ctx.Err() == nil; n++ {
			asked := log.now()
			load.Go(func() { lock(ctx, fmt.Sprint("/gap/", n), func() { log.add(asked) }) }) // ends with ctx
			time.Sleep(acquireEvery)
		}
	})
	if !log.awaitSteady(ctx) {
		return outcome{}, errors.Join(errors.New("too few grants before the fault"), ctx.Err())
	}
	from := log.now()
	if err := inject(); err != nil {
		return outcome{}, err
	}
	resumed := log.awaitSteady(ctx)
	log.mu.Lock()
	defer log.mu.Unlock()
	return outcome{gap: slow.LongestGap(log.granted, from, log.now()), resumed: resumed}, ctx.Err()
}

func (g *grantLog) add(asked time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked = append(g.asked, asked)
	g.granted = append(g.granted, g.now())
}

// awaitSteady reports whether steadyGrants acquires that start from now on are granted in time.
func (g *grantLog) awaitSteady(ctx context.Context) bool {
	since := g.now()
	for g.now() < since+resumeWithin && ctx.Err() == nil {
		if g.grantsAskedSince(since) >= steadyGrants {
			return true
		}
		time.Sleep(acquireEvery)
	}
	return false
}

func (g *grantLog) grantsAskedSince(since time.Duration) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, asked := range g.asked {
		if asked >= since {
			n++
		}
	}
	return n
}
