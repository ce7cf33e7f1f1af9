package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
)

const tries = 3 // of a start, and of a measurement

// groups splits peers into each Ticketing and the services that it is divided by.
func groups(peers []peer) (split [][]peer) {
	for _, p := range peers {
		if reference(peers, p) == p {
			split = append(split, nil)
		}
		last := len(split) - 1
		split[last] = append(split[last], p)
	}
	return split
}

// compare measures one group at a time, and no other group's servers run meanwhile. The heartbeats of idle clusters would wake the
// second core so often that the kernel keeps a server and its client on the first.
func (t *table) compare(ctx context.Context, runs int, length time.Duration) error {
	t.results = map[string]map[string][]load.Result{}
	t.notOffered = map[[2]string]bool{}
	for _, group := range groups(t.peers) {
		if err := t.compareGroup(ctx, group, runs, length); err != nil {
			return err
		}
	}
	return nil
}

// compareGroup starts a group, measures it and stops it.
func (t *table) compareGroup(ctx context.Context, group []peer, runs int, length time.Duration) error {
	for _, p := range group {
		stop, err := startPeer(ctx, p)
		if err != nil {
			return fmt.Errorf("%s: %w", p.name(), err)
		}
		defer stop()
		fmt.Fprintln(os.Stderr, "started:", p.name())
	}
	fmt.Fprintln(os.Stderr, "warming up")
	if err := t.run(ctx, group, 0, length/3); err != nil {
		return err
	}
	for _, p := range group {
		delete(t.results, p.name())
	}
	begun := time.Now()
	for completed := range runs {
		estimate := ""
		if completed > 0 {
			perRun := time.Since(begun) / time.Duration(completed)
			left := perRun * time.Duration(runs-completed)
			estimate = fmt.Sprintf(", about %v left in this group", left.Round(time.Second))
		}
		fmt.Fprintf(os.Stderr, "run %d of %d%s\n", completed+1, runs, estimate)
		if err := t.run(ctx, group, completed+1, length); err != nil {
			return err
		}
	}
	return nil
}

// startPeer starts p in a new directory. stop ends it and removes the directory.
func startPeer(ctx context.Context, p peer) (stop func(), err error) {
	for try := 1; ; try++ { // a free port may be taken before its server listens
		dir, err := os.MkdirTemp(dataHome(p), "ticketing-peer-")
		if err != nil {
			return nil, err
		}
		stop = func() {
			p.stop()
			_ = os.RemoveAll(dir)
		}
		err = p.start(ctx, dir)
		if err == nil {
			return stop, nil
		}
		stop()
		if try == tries || ctx.Err() != nil {
			return nil, err
		}
		fmt.Fprintf(os.Stderr, "start %d of %d: %s: %v\n", try, tries, p.name(), err)
	}
}

// run measures each cell of a group once, with the peers in reverse order if number is odd.
// Run 0 warms the peers up, and finds out what they do not offer.
func (t *table) run(ctx context.Context, group []peer, number int, length time.Duration) error {
	order := slices.Clone(group)
	if number%2 == 1 {
		slices.Reverse(order)
	}
	for _, m := range t.measures {
		for _, p := range order {
			if t.notOffered[[2]string{p.name(), m.name}] {
				continue
			}
			if number > 0 {
				if err := t.settle(ctx); err != nil {
					return err
				}
			}
			r, err := t.take(ctx, p, m, length)
			if err != nil {
				return err
			}
			if r.Grants > 0 {
				fmt.Fprintf(os.Stderr, "%d  %-20s %-26s %8.0f  cores: server %.2f, client %.2f\n", number, p.name(), m.name, r.GrantsPerSecond, r.ServerCores, r.GeneratorCores)
			}
		}
	}
	return ctx.Err()
}

// settle waits for an idle machine, and counts a measurement that has to begin without.
func (t *table) settle(ctx context.Context) error {
	if t.idleWait <= 0 {
		return nil
	}
	settled, err := idle.Await(ctx, t.idleWait)
	if !settled && err == nil {
		t.disturbed++
		fmt.Fprintf(os.Stderr, "the machine is still busy after %v; measuring anyway\n", t.idleWait)
	}
	return err
}
