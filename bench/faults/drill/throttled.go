package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// shapeThrottled is the partition after which a member must catch up over a slow link.
const shapeThrottled = "throttled"

const (
	throttledBitsPerSecond = 1_000_000 // the least that the runbook allows
	// The member misses so many rushes of so many keys. They make over a megabyte of large records,
	// which the link cannot carry within one of Raft's timeouts.
	missedRushes   = 5
	missedRushKeys = 2048
	// caughtUpWithin is about three times what the link needs for those records and their expiry.
	caughtUpWithin = 60 * time.Second
)

// catchUpThrottled is one round. A follower misses a rush and returns behind a slow link, while so
// many others are cut off that nothing commits without it.
func (d *drill) catchUpThrottled(leader *fleet.Node) error {
	followers := d.others(leader)
	from := d.rec.Now()
	if err := d.lab.Cut(linksOf(followers[:1], d.nodes)); err != nil {
		return err
	}
	for range missedRushes {
		d.crew.Rush(leader.Place, missedRushKeys, serveWithin)
	}
	endThrottle, err := d.lab.Throttle(followers[0].Slot, throttledBitsPerSecond)
	if err != nil {
		return err
	}
	if err := d.lab.Cut(linksOf(followers[1:1+d.nodes/2], d.nodes)); err != nil {
		return err
	}
	returned := d.rec.Now()
	at, _, served := d.crew.FirstGrant(caughtUpWithin)
	if err := errors.Join(endThrottle(), d.lab.Heal()); err != nil {
		return err
	}
	if !served {
		d.rec.Unstable(from, history.Never)
		return fmt.Errorf("%w: %s: no grant within %v of the member's return", errStall, shapeThrottled, caughtUpWithin)
	}
	d.result.rejoins = append(d.result.rejoins, at-returned)
	_, err = d.ready()
	d.rec.Unstable(from, d.rec.Now()+time.Second+d.settle)
	return err
}
