package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// watchMachine records in a history when the machine did not run the nodes or the drill, or let a small write to the disk wait on which
// nodes keep their state, until the function returned is called.
func (d *drill) watchMachine(rec *history.Recorder) (end func()) {
	stop := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() { // ends when stop is closed
		d.fleet.WatchCores(stop, func(lasted, endedWithin time.Duration) {
			now := rec.Now()
			rec.Stall(now-endedWithin-lasted, now)
		})
	})
	if file, err := os.Create(filepath.Join(d.dir, "probe")); d.durable && err == nil {
		watching.Go(func() { // ends when stop is closed
			defer file.Close()
			watchDisk(rec, stop, func() error {
				if _, err := file.WriteAt([]byte("a little"), 0); err != nil {
					return err
				}
				return file.Sync()
			})
		})
	}
	return func() { close(stop); watching.Wait() }
}

const (
	diskStep = 50 * time.Millisecond
	slowDisk = 25 * time.Millisecond // what a write may take without being recorded
)

// watchDisk writes again and again, until stop is closed or a write fails, and records those that took long as stalls.
func watchDisk(rec *history.Recorder, stop <-chan struct{}, write func() error) {
	for {
		before := rec.Now()
		if write() != nil {
			return
		}
		if after := rec.Now(); after-before > slowDisk {
			rec.Stall(before, after)
		}
		select {
		case <-stop:
			return
		case <-time.After(diskStep):
		}
	}
}

// putOff is an instant and a time after it, and longer by all that the machine stood still meanwhile.
func putOff(stalls []history.Window, at, long time.Duration) time.Duration {
	by := at + long
	for _, w := range stalls {
		if w.From < by && w.To > at {
			by += w.To - w.From
		}
	}
	return by
}

// standstills are the stalls in which a leader may have lost its lead: it does that when it has not heard the others for an
// election timeout, which a stall of the leader and one of a follower can fill together.
func (d *drill) standstills(stalls []history.Window) []history.Window {
	return slices.DeleteFunc(slices.Clone(stalls), func(w history.Window) bool { return w.To-w.From < d.election/2 })
}

// unlessStoodStill is a failure, or a note where the machine has stood still since an instant, or was too busy to tell.
func (d *drill) unlessStoodStill(since time.Duration, what string) {
	for _, w := range d.standstills(d.rec.History().Stalls) {
		if w.To > since {
			d.result.notes = append(d.result.notes, fmt.Sprintf("%s: excused, the machine stood still for %v", what, w.To-w.From))
			return
		}
	}
	d.result.unlessBusy(what)
}
