package main

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestGCPercent(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 100, 64: 100, 128: 50, 160: 40, 4096: 40} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("with %d MiB live: got %d, want %d", liveMiB, got, want)
		}
	}
}

// One test covers both cases, because the adjustment lasts for the rest of the process.
func TestCollectorFollowsTheHeapUnlessGOGCIsSet(t *testing.T) {
	const limit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	awaitPercent := func(want int) {
		t.Helper()
		for deadline := time.Now().Add(realtime.Hang); currentGCPercent() != want; runtime.GC() {
			if time.Now().After(deadline) {
				t.Fatalf("GOGC is %d, want %d", currentGCPercent(), want)
			}
		}
	}

	t.Setenv("GOGC", "123")
	debug.SetGCPercent(123)
	limitGarbage()
	if got := currentGCPercent(); got != 123 {
		t.Fatalf("GOGC=123 became %d", got)
	}

	t.Setenv("GOGC", "")
	limitGarbage()
	awaitPercent(100)
	table := make([]byte, 4*garbageBytes) // never touched, so not resident
	awaitPercent(leastGCPercent)
	runtime.KeepAlive(table)
	awaitPercent(100)
	if got := debug.SetMemoryLimit(-1); got != limit {
		t.Errorf("GOMEMLIMIT became %d", got)
	}
}
