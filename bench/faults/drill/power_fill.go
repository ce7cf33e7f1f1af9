package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	filledWithin = 2 * time.Minute
	// fillLatency is that of the witness's disk while the log is filled. A snapshot or a rotation takes some twenty writes.
	fillLatency = 500 * time.Microsecond
	// maxCutDelay spreads the cuts over the steps of a snapshot or a rotation.
	maxCutDelay = 20 * fillLatency
	// fillConnections keep several commits in flight.
	fillConnections = 4
)

func duringSnapshot(d *drill, c *cut) (verify func() error, err error) {
	return d.fillUntilNew(c, "snapshots/*")
}

func duringRotation(d *drill, c *cut) (verify func() error, err error) {
	return d.fillUntilNew(c, "wal/*.wal")
}

// fillUntilNew fills the log until a running node creates a file that matches pattern, and returns while the filling goes on.
func (d *drill) fillUntilNew(c *cut, pattern string) (verify func() error, err error) {
	if err := d.weaken(c, fillLatency); err != nil {
		return nil, err
	}
	before := d.dataFiles(pattern)
	isNew := func(path string) bool { return !slices.Contains(before, path) }
	f := d.startFiller()
	deadline := time.Now().Add(filledWithin)
	for !slices.ContainsFunc(d.dataFiles(pattern), isNew) {
		if time.Now().After(deadline) {
			return nil, errors.Join(fmt.Errorf("%w: no new %s in %v", errStall, pattern, filledWithin), f.stop())
		}
		time.Sleep(time.Millisecond)
	}
	d.pause(0, maxCutDelay)
	f.cancel() // its requests stay in flight, but it does not connect again
	return func() error { return d.verifyFiller(f) }, nil
}

// dataFiles lists the files of all nodes that match pattern, which is relative to the directory that holds a log.
func (d *drill) dataFiles(pattern string) (paths []string) {
	for _, n := range d.fleet.Nodes {
		dir := n.DataDir()
		if d.nodes == 1 {
			dir = filepath.Join(dir, "raft")
		}
		found, _ := filepath.Glob(filepath.Join(dir, pattern)) // the pattern is valid
		paths = append(paths, found...)
	}
	return paths
}

// filler grows the log faster than a history could record it, and keeps only the highest token.
type filler struct {
	cancel  func()
	running sync.WaitGroup
	highest [fillConnections]uint64
	errs    [fillConnections]error // of the last attempts
}

func (d *drill) startFiller() *filler {
	ctx, cancel := context.WithCancel(context.Background())
	f := &filler{cancel: cancel}
	for i := range fillConnections {
		f.running.Go(func() { // until cancel, and the end of its requests
			for ctx.Err() == nil {
				token, err := d.cycleNewKeys(frames.CycleKeys)
				f.highest[i] = max(f.highest[i], token)
				f.errs[i] = err
				if err != nil {
					time.Sleep(10 * time.Millisecond)
				}
			}
		})
	}
	return f
}

func (f *filler) stop() error {
	f.cancel()
	f.running.Wait()
	return errors.Join(f.errs[:]...)
}

// cycleNewKeys acquires and releases keys that no earlier call has used, and returns the highest token even if it fails.
func (d *drill) cycleNewKeys(keys int) (highest uint64, err error) {
	conn, err := frames.Open(d.route.Places[d.route.Leader()].Addr, "", []byte(d.fleet.Token), readyWithin)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	end := d.cycled.Add(uint64(keys))
	return conn.CycleFrom(end-uint64(keys), keys, readyWithin)
}

// verifyFiller checks that tokens continue above those that the filler was granted before the cut.
func (d *drill) verifyFiller(f *filler) error {
	_ = f.stop() // the cut has ended its last attempts
	highest := slices.Max(f.highest[:])
	for deadline := time.Now().Add(serveWithin); ; time.Sleep(20 * time.Millisecond) {
		token, err := d.cycleNewKeys(1)
		switch {
		case token > highest:
			return nil
		case token > 0:
			d.result.violations++
			return fmt.Errorf("token %d was granted before the cut, and %d after it", highest, token)
		case time.Now().After(deadline):
			return fmt.Errorf("%w: %w", errStall, err)
		}
	}
}
