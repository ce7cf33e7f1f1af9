package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	reportInterval = 10 * time.Second
	// enoughShare is the part of the requested rate that counts as reached.
	enoughShare = 0.99
)

// tally counts the web requests. It may be used by several goroutines.
type tally struct {
	begun, sold, failed atomic.Int64
	firstFailure        atomic.Pointer[error]
}

// measure prints a row for each interval of the load, and then the totals.
func (s *shop) measure(ctx context.Context) error {
	var t tally
	began := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	var buyers sync.WaitGroup
	defer buyers.Wait()
	defer cancel()
	for range s.workers {
		buyers.Go(func() { s.keepBuying(ctx, began, &t) }) // ends with the load or with ctx
	}

	fmt.Println("| seconds | holds/s | failures | ports in TIME_WAIT, to the node | to HAProxy | sockets in TIME_WAIT at the servers |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	var soldBefore int64
	for from := time.Duration(0); from < s.length; from += reportInterval {
		until := min(from+reportInterval, s.length)
		if !sleepUntil(ctx, began.Add(until)) {
			return ctx.Err()
		}
		sold := t.sold.Load()
		if err := s.printRow(until, float64(sold-soldBefore)/(until-from).Seconds(), t.failed.Load()); err != nil {
			return err
		}
		soldBefore = sold
	}
	buyers.Wait()

	rate := float64(t.sold.Load()) / s.length.Seconds()
	fmt.Printf("\n%d holds in %v, %.0f per second, %d failures\n", t.sold.Load(), s.length, rate, t.failed.Load())
	if failure := t.firstFailure.Load(); failure != nil {
		return fmt.Errorf("the first failure: %w", *failure)
	}
	if rate < enoughShare*float64(s.rate) {
		return fmt.Errorf("the rate is below %d", s.rate)
	}
	return nil
}

// keepBuying sends the next request when it is due, or at once if it is late. It begins none after the end of the load.
func (s *shop) keepBuying(ctx context.Context, began time.Time, t *tally) {
	for time.Since(began) < s.length {
		seat := t.begun.Add(1)
		due := time.Duration(seat-1) * time.Second / time.Duration(s.rate)
		if due >= s.length || !sleepUntil(ctx, began.Add(due)) {
			return
		}
		if err := s.buy(ctx, seat); err != nil {
			t.failed.Add(1)
			t.firstFailure.CompareAndSwap(nil, &err)
			continue
		}
		t.sold.Add(1)
	}
}

// sleepUntil returns false if ctx has ended.
func sleepUntil(ctx context.Context, due time.Time) bool {
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(due)):
	}
	return ctx.Err() == nil
}

func (s *shop) printRow(elapsed time.Duration, rate float64, failures int64) error {
	local, err := countTimeWait(os.Getpid())
	if err != nil {
		return err
	}
	node, err := countTimeWait(s.node.PID)
	if err != nil {
		return err
	}
	fmt.Printf("| %.0f | %.0f | %d | %d | %d | %d |\n", elapsed.Seconds(), rate, failures, local.toNode, local.toBalancer, local.served+node.served)
	return nil
}

// timeWait counts the sockets in TIME_WAIT of one namespace.
type timeWait struct {
	toNode, toBalancer int // each occupies a port
	served             int // a server has closed them first, and they share its port
}

// countTimeWait reads the namespace of a process.
func countTimeWait(pid int) (count timeWait, err error) {
	const (
		state    = "06"
		loopback = "0100007F:" // on a little-endian machine
	)
	api := fmt.Sprintf(":%04X", apiPort)
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid))
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line) // the number, the local address, the remote one and the state
		switch {
		case len(fields) < 4 || fields[3] != state:
		case strings.HasSuffix(fields[1], api):
			count.served++
		case strings.HasPrefix(fields[2], loopback):
			count.toBalancer++
		default:
			count.toNode++
		}
	}
	return count, err
}
