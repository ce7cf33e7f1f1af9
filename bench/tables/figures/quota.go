package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	quotaCheck = 2 * time.Millisecond
	// quotaPeriod is how long a process can save up its share, as under Linux's CPU limits.
	quotaPeriod = 100 * time.Millisecond
)

// limitCPU holds a process to a share of one core until ctx ends, by stopping it whenever it has used
// more. Unlike a cgroup, that needs no root.
func limitCPU(ctx context.Context, p *daemon.Process, share float64) error {
	shareOf := func(d time.Duration) time.Duration { return time.Duration(share * float64(d)) }
	allowed, err := load.CPUTime(p.PID)
	checked := time.Now()
	for err == nil && sleep(ctx, quotaCheck) == nil {
		var used time.Duration
		used, err = load.CPUTime(p.PID)
		now := time.Now()
		allowed = min(allowed+shareOf(now.Sub(checked)), used+shareOf(quotaPeriod))
		checked = now
		if used > allowed {
			err = suspend(ctx, p, time.Duration(float64(used-allowed)/share))
		}
	}
	return err
}

func suspend(ctx context.Context, p *daemon.Process, d time.Duration) error {
	err := p.Signal(syscall.SIGSTOP)
	_ = sleep(ctx, d) // it must continue in either case
	return errors.Join(err, p.Signal(syscall.SIGCONT))
}
