package fleet

import (
	"os"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/late"
)

// coresStep is how often the cores are looked at.
const coresStep = 20 * time.Millisecond

// WatchCores tells, until stop is closed, of every span in which a thread of a node, or of this process, was ready to run and the
// machine gave it no core for long, or a hypervisor took a core away: what a node does late by that, or its clients here see late, is
// not the node's. See late.Cores. It may run on any goroutine beside the fleet's own.
func (f *Fleet) WatchCores(stop <-chan struct{}, starved func(lasted, endedWithin time.Duration)) {
	tick := time.NewTicker(coresStep)
	defer tick.Stop()
	var c late.Cores
	for last := false; ; {
		pids := []int{os.Getpid()}
		for _, n := range f.Nodes {
			pids = append(pids, n.PID())
		}
		c.Look(pids, starved)
		if last {
			return
		}
		select {
		case <-stop:
			last = true // what ended since is told too
		case <-tick.C:
		}
	}
}
