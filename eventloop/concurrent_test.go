package eventloop

import (
	"sync"
	"sync/atomic"
	"testing"
)

// onFourLoops calls f from four goroutines, each so many times, and counts its successes.
func onFourLoops(times int, f func() bool) int {
	var successes atomic.Int64
	var loops sync.WaitGroup
	for range 4 {
		loops.Go(func() { // ends after its calls
			for range times {
				if f() {
					successes.Add(1)
				}
			}
		})
	}
	loops.Wait()
	return int(successes.Load())
}

func TestConcurrentLoopsNeverShareANonce(t *testing.T) {
	const each = 20_000
	source := newNonces()
	var seen sync.Map
	repeats := onFourLoops(each, func() bool {
		nonce, _ := source.next()
		_, repeated := seen.LoadOrStore(nonce, true)
		return repeated
	})
	if repeats > 0 || source.count.Load() != 4*each {
		t.Errorf("%d repeats, and %d of %d were counted", repeats, source.count.Load(), 4*each)
	}
}

func TestConcurrentLoopsKeepTheConnectionLimit(t *testing.T) {
	const limit = 2
	var b lobby
	b.limit.Store(limit)
	b.evicting = maxEvictions // so that nobody makes room
	var open, turned atomic.Int64
	excesses := onFourLoops(20_000, func() bool {
		// The session counts as old, so that its socket is not examined.
		s := &session{opened: -2 * evictableAfter}
		count, most := &open, int64(limit)
		if !b.admit(s, 0) {
			if !b.turnAway() {
				return false
			}
			s.turned, count, most = true, &turned, maxTurned
		}
		defer b.closed(s)
		defer count.Add(-1)
		return count.Add(1) > most
	})
	if excesses > 0 || b.open != 0 || b.turned != 0 || b.waiting.n != 0 {
		t.Errorf("%d excesses; left open %d, turned %d, waiting %d", excesses, b.open, b.turned, b.waiting.n)
	}
	if n := onFourLoops(maxTurned, b.turnAway); n != maxTurned {
		t.Errorf("%d connections beyond the limit get a TLS handshake, want %d", n, maxTurned)
	}
}
