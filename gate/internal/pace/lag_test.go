package pace

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"
)

func TestOnlyALastingLagPutsTheGateBehind(t *testing.T) {
	var lag Lag
	probe := func(count int, wait time.Duration) {
		for range count {
			lag.record(probeInterval + wait)
		}
	}
	probe(100, behindLag-time.Millisecond)
	probe(1, 900*time.Millisecond)
	if lag.IsBehind() || lag.Behind() != time.Second {
		t.Errorf("after one hiccup of a second: IsBehind is %v, and Behind %v", lag.IsBehind(), lag.Behind())
	}
	probe(20, 100*time.Millisecond)
	if !lag.IsBehind() || lag.Behind() != 5*time.Second {
		t.Errorf("after four more seconds: IsBehind is %v, and Behind %v", lag.IsBehind(), lag.Behind())
	}
	probe(40, 0)
	if lag.IsBehind() {
		t.Error("the gate is still behind four seconds after it caught up")
	}
}

func TestWatchNoticesABusyProcess(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var lag Lag
	var running sync.WaitGroup
	for range 20 {
		running.Go(func() { // until the lag shows, or ctx ends
			for ctx.Err() == nil && lag.Behind() == 0 {
				continue
			}
			cancel()
		})
	}
	err := lag.Watch(ctx)
	running.Wait()
	if err != nil || lag.Behind() == 0 {
		t.Errorf("Watch returned %v, and the gate was behind for %v", err, lag.Behind())
	}
}
