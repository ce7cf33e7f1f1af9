package idle

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestParseTicks(t *testing.T) {
	got, err := parseTicks("cpu  1 2 4 800 1600 8 16 32 0 0\ncpu0 9 9 9 9 9 9 9 9 0 0\n")
	if want := (cpuTicks{busy: 63, total: 2463}); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if _, err := parseTicks("cpu 1 2 3\n4 5 6 7 8\n"); err == nil {
		t.Error("a short line was accepted")
	}
	if _, err := readTicks(); err != nil && runtime.GOOS == "linux" {
		t.Error(err)
	}
}

// oneCoreBusy simulates a machine that becomes idle after length.
func oneCoreBusy(length time.Duration) func() (cpuTicks, error) {
	began := time.Now()
	return func() (cpuTicks, error) {
		passed := time.Since(began)
		return cpuTicks{busy: uint64(min(passed, length)), total: uint64(passed) * uint64(runtime.NumCPU())}, nil
	}
}

func TestACellWaitsForAnIdleMachine(t *testing.T) {
	const patience = 10 * time.Second
	for _, c := range []struct {
		oneCoreBusyFor, waits time.Duration
		idle                  bool
	}{{0, cellSample, true}, {3 * time.Second, 3*time.Second + cellSample, true}, {time.Hour, patience, false}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			idle, err := await(t.Context(), patience, cellSample, oneCoreBusy(c.oneCoreBusyFor))
			if waited := time.Since(began); idle != c.idle || waited != c.waits || err != nil {
				t.Errorf("%+v: idle %v after %v, %v", c, idle, waited, err)
			}
		})
	}
}
