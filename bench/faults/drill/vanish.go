package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// shapeVanish is the partition in which a member's connections die silently during a snapshot.
const shapeVanish = "vanish"

const (
	// vanishKeys of the greatest length make a snapshot of 8 MB, whose deadline is two minutes. Their leases outlast a round.
	vanishKeys          = 56_000
	vanishLease         = 4 * time.Minute
	vanishBitsPerSecond = 8_000_000
)

// vanishDuringSnapshot is one round. In every second one the member also restarts, as a rescheduled pod does.
func (d *drill) vanishDuringSnapshot(leader *fleet.Node) error {
	n := d.others(leader)[0]
	from := d.rec.Now()
	n.Kill()
	unlocked := leader.Lock(fmt.Sprint(d.result.done, "/%0120d"), vanishKeys, time.Now().Add(vanishLease))
	if err := errors.Join(unlocked, d.fleet.Compact()); err != nil {
		return err
	}
	endThrottle, err := d.lab.Throttle(n.Slot, vanishBitsPerSecond)
	if err != nil {
		return err
	}
	err = errors.Join(n.Start(), awaitSnapshot(n), d.lab.Strand(linksOf([]*fleet.Node{n}, d.nodes)), endThrottle())
	if err == nil && d.result.done%2 == 1 {
		n.Kill()
		err = n.Start()
	}
	stranded := d.rec.Now()
	if err := errors.Join(err, d.fleet.Ready(caughtUpWithin), d.lab.Heal()); err != nil {
		d.rec.Unstable(from, history.Never)
		return fmt.Errorf("%w: %s: %w", errStall, shapeVanish, err)
	}
	d.result.rejoins = append(d.result.rejoins, d.rec.Now()-stranded)
	d.rec.Unstable(from, d.rec.Now()+time.Second+d.settle)
	return nil
}

// awaitSnapshot waits until a member has begun to write a snapshot.
func awaitSnapshot(n *fleet.Node) error {
	for end := time.Now().Add(readyWithin); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		partial, _ := filepath.Glob(filepath.Join(n.DataDir(), "snapshots", "*.tmp")) // the pattern is valid
		if len(partial) > 0 {
			return nil
		}
	}
	return errors.New("no snapshot was sent")
}
