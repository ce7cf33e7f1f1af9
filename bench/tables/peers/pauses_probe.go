package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// probeMargin is how long the probe runs before and after an event, whose effects can outlast it.
const probeMargin = 500 * time.Millisecond

// probeCalls numbers the calls of all probes, so that no key is used twice.
var probeCalls atomic.Int64

// probePauses calls acquire with a fresh key every millisecond while event runs, whether or not earlier calls have returned, and
// returns the longest wait. A wait counts from when its call was due. probePauses fails if the event or any call does.
func probePauses(acquire func(key string) error, event func() error) (longest time.Duration, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { // ends with the event
		time.Sleep(probeMargin)
		err = event()
		time.Sleep(probeMargin)
		cancel()
	})
	var mu sync.Mutex
	var failure error
	for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Millisecond) {
		time.Sleep(time.Until(due))
		all.Go(func() { // ends with its call
			err := acquire(fmt.Sprint("probe-", probeCalls.Add(1)))
			waited := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, waited)
			failure = cmp.Or(failure, err)
		})
	}
	all.Wait()
	return longest, cmp.Or(err, failure)
}

// doNothing is the event that shows the waits of an idle service.
func doNothing() error {
	time.Sleep(3 * time.Second)
	return nil
}
