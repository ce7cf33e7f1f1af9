package ring

import (
	"sync"
	"sync/atomic"
	"testing"
)

// keepCalling calls f on another goroutine until the test ends.
func keepCalling(t *testing.T, f func()) {
	var ended atomic.Bool
	var caller sync.WaitGroup
	started := make(chan struct{})
	caller.Go(func() { // ends with the test
		close(started)
		for !ended.Load() {
			f()
		}
	})
	t.Cleanup(func() {
		ended.Store(true)
		caller.Wait()
	})
	<-started
}

// A second wake-up would block its sender, which may be an event loop.
func TestConcurrentRingsWakeTheSleeperOnce(t *testing.T) {
	// The channel has spare room, so that a second wake-up is seen and does not hang the test.
	b := &Bell{c: make(chan struct{}, 4)}
	keepCalling(t, b.Ring)
	for round := range racingRounds {
		b.Arm()
		if round%2 == 0 {
			b.Ring()
		}
		b.Disarm(false)
		if len(b.c) > 0 {
			t.Fatalf("round %d has left a wake-up behind", round)
		}
	}
}

func TestLenIsNeverNegativeForAnotherGoroutine(t *testing.T) {
	r := New[int](4)
	keepCalling(t, func() {
		r.Cell()
		r.Publish()
		r.Next()
		r.Free()
	})
	for r.freed.Load() < racingRounds {
		if n := r.Len(); n < 0 {
			t.Fatalf("Len is %d", n)
		}
	}
}
