package pace

import (
	"context"
	"math"
	"os"
	"sync"
	"time"
)

const (
	probeInterval = 100 * time.Millisecond
	// behindLag is the wait for the CPU from which the gate is behind.
	behindLag = 50 * time.Millisecond
	// lagMemory is the time constant of what counts as recent. It is about as long as a call to the server may take.
	lagMemory = 4 * time.Second
)

// Lag measures how long input waits before the gate has the CPU to read it. Waiting for a server or
// a shop takes no CPU, and so does not count. The zero value is ready, and safe for concurrent use.
type Lag struct {
	mu     sync.Mutex
	behind time.Duration // in all
	recent float64       // the share of the recent time
}

// Watch measures until ctx ends.
//
// A probe goes through a pipe, so that it queues in the network poller behind the requests that have
// arrived. A timer alone would overtake them, and the scheduler's own figures see only the few that
// the poller has handed over.
func (l *Lag) Watch(ctx context.Context) error {
	in, out, err := os.Pipe()
	if err != nil {
		return err
	}
	closePipe := func() { _, _ = in.Close(), out.Close() } // it holds nothing that could be lost
	defer closePipe()

	probe := []byte{0}
	send := time.AfterFunc(probeInterval, func() { _, _ = out.Write([]byte{0}) }) // fails only once the pipe is closed
	defer send.Stop()
	defer context.AfterFunc(ctx, closePipe)()
	for {
		began := time.Now()
		_, err = in.Read(probe)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		l.record(time.Since(began))
		send.Reset(probeInterval)
	}
}

// record takes the time from one probe's arrival to the next.
func (l *Lag) record(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := math.Exp(-took.Seconds() / lagMemory.Seconds())
	l.recent *= kept
	if took-probeInterval >= behindLag {
		l.behind += took
		l.recent += 1 - kept
	}
}

// Behind returns for how long the gate has been behind, in all.
func (l *Lag) Behind() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.behind
}

// IsBehind reports whether the gate has been behind for most of the last few seconds.
func (l *Lag) IsBehind() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recent > 0.5
}
