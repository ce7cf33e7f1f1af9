package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/internal/pause"
)

// duringRecovery is the value of -during with which power-cut plays the drill recover.
const duringRecovery = "recovery"

// milestonePoll is how often a drill looks for the next step of a bootstrap.
const milestonePoll = 200 * time.Microsecond

// recovers reports whether the drill loses and recovers its cluster.
func (s *settings) recovers() bool {
	return s.name == "recover" || (s.name == powerCutName && s.during == duringRecovery)
}

// recoverThroughCrash interrupts `ticketingd recover --to`, and repeats it at any member. It reports
// whether the first command had already bootstrapped the cluster.
func (d *drill) recoverThroughCrash(ctx context.Context, source string) (wasWhole bool, err error) {
	if err := d.fleet.StartEmpty(); err != nil {
		return false, err
	}
	if err := d.disks.Each(func(one *disk.Disk) error { return one.SetSpeed(disk.Speed{Latency: minWitnessLatency}) }); err != nil {
		return false, err
	}
	coordinator := d.anyMember()
	first, killCommand := context.WithCancel(ctx)
	var failure error // of the command, before it was interrupted
	ended := make(chan struct{})
	go func() { // ends with the command, which killCommand ends
		defer close(ended)
		if _, err := d.fleet.RecoverTo(first, source, coordinator, acceptLoss); first.Err() == nil {
			failure = err
		}
	}()
	d.awaitMilestone(coordinator, ended)
	killCommand()
	err = d.crash(coordinator)
	<-ended
	err = errors.Join(err, failure)

	for _, n := range slices.DeleteFunc(slices.Clone(d.fleet.Members), (*fleet.Node).Running) {
		err = errors.Join(err, n.Start())
	}
	if err != nil {
		return false, err
	}
	second, err := d.fleet.RecoverTo(ctx, source, d.anyMember(), acceptLoss)
	if err != nil {
		return false, err
	}
	return strings.Contains(second.Output, "already recovered"), d.fleet.Ready(readyWithin)
}

func (d *drill) anyMember() *fleet.Node { return d.fleet.Members[d.rnd.IntN(len(d.fleet.Members))] }

// awaitMilestone returns when the bootstrap reaches a random one of its steps. They follow within
// milliseconds, so a random time would miss them.
func (d *drill) awaitMilestone(coordinator *fleet.Node, ended <-chan struct{}) {
	follower := d.others(coordinator)[0]
	milestones := []func() bool{
		func() bool { return hasPromised(follower) },
		func() bool { return hasFile(coordinator, "wal") },
		func() bool { return hasFile(coordinator, "snapshots/*") },
		func() bool { return hasFile(coordinator, "snapshots/*[0-9]") }, // the snapshot is complete
		func() bool { return hasFile(follower, "wal") },
		func() bool { return hasFile(follower, "snapshots/*") },
		func() bool { return hasFile(follower, "snapshots/*[0-9]") },
	}
	reached := milestones[d.rnd.IntN(len(milestones))]
	for !reached() {
		if !pause.For(milestonePoll, ended) {
			return
		}
	}
}

func hasFile(n *fleet.Node, pattern string) bool {
	found, _ := filepath.Glob(filepath.Join(n.DataDir(), pattern))
	return len(found) > 0
}

func hasPromised(n *fleet.Node) bool {
	identity, _ := os.ReadFile(filepath.Join(n.DataDir(), "identity.json"))
	return strings.Contains(string(identity), `"promised":{`)
}

// crash cuts the power, or without simulated disks kills each member with a chance of two in three.
func (d *drill) crash(coordinator *fleet.Node) error {
	if len(d.disks) > 0 {
		return d.cutPower(coordinator)
	}
	for _, n := range append([]*fleet.Node{coordinator}, d.others(coordinator)...) {
		if d.rnd.IntN(3) > 0 {
			n.Kill()
		}
	}
	return nil
}
