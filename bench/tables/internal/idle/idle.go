// Package idle waits until nothing else uses the machine, so that a benchmark can start.
package idle

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

const (
	tick       = 10 * time.Millisecond // the unit of /proc/stat
	cellSample = 10 * tick
	idleCores  = 0.2 // in use at most; the heartbeats of two idle clusters take less
)

// cpuTicks is the time that all cores have spent since boot.
type cpuTicks struct{ busy, total uint64 }

func readTicks() (cpuTicks, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return cpuTicks{}, err
	}
	return parseTicks(string(stat))
}

// parseTicks counts time that the hypervisor has stolen as busy.
func parseTicks(stat string) (cpuTicks, error) {
	var user, nice, system, idle, iowait, irq, softirq, steal uint64
	line, _, _ := strings.Cut(stat, "\n")
	_, err := fmt.Sscanf(line, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	if err != nil {
		return cpuTicks{}, fmt.Errorf("/proc/stat: %w", err)
	}
	busy := user + nice + system + irq + softirq + steal
	return cpuTicks{busy: busy, total: busy + idle + iowait}, nil
}

// Await reports whether the machine has become idle within patience. It is for the pause between two
// cells of a table, because a cell leaves work behind: PostgreSQL's backends take seconds to exit.
func Await(ctx context.Context, patience time.Duration) (bool, error) {
	return await(ctx, patience, cellSample, readTicks)
}

func await(ctx context.Context, patience, sample time.Duration, read func() (cpuTicks, error)) (bool, error) {
	before, err := read()
	if err != nil {
		return false, err
	}
	for deadline := time.Now().Add(patience); time.Now().Before(deadline) && ctx.Err() == nil; {
		time.Sleep(sample)
		after, err := read()
		if err != nil {
			return false, err
		}
		busyShare := float64(after.busy-before.busy) / float64(after.total-before.total)
		if busyShare*float64(runtime.NumCPU()) <= idleCores {
			return true, nil
		}
		before = after
	}
	return false, ctx.Err()
}
