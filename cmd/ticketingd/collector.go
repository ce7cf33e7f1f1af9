package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// By default, Go lets garbage grow as large as the live heap. A large lock table changes slowly, so
// it needs less room than that.
const (
	garbageBytes   = 64 << 20 // room for garbage, once the live heap is larger
	leastGCPercent = 40       // bounds the collector's work on the largest heaps
)

// limitGarbage adjusts the collector to the live heap for the rest of the process, unless GOGC is
// set. GOMEMLIMIT applies in either case.
func limitGarbage() {
	if os.Getenv("GOGC") == "" {
		adjustCollector()
	}
}

// adjustCollector sets the collector's target now, and again after every collection.
func adjustCollector() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	if percent := gcPercent(live[0].Value.Uint64()); percent != currentGCPercent() {
		debug.SetGCPercent(percent) // stops the world
	}
	// The sentinel has a pointer, so that it shares its allocation with no live object.
	runtime.AddCleanup(new(*byte), func(struct{}) { adjustCollector() }, struct{}{})
}

func gcPercent(liveBytes uint64) int {
	return max(leastGCPercent, int(100*garbageBytes/max(liveBytes, garbageBytes)))
}

func currentGCPercent() int {
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(percent)
	return int(percent[0].Value.Uint64())
}
