package reservation

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxObservations bounds the calls that await a slow observer.
	maxObservations = 65_536
	// flushTimeout is how long Client.Close waits for the observer.
	flushTimeout = time.Second
)

// Observer learns of each call of the HTTP API once it has ended, including the renewals and releases in the background.
//
// The client calls Observe from a goroutine of its own, for one call at a time, so that an observer delays no call and costs no lease.
// If it falls 65,536 calls behind, further ones are dropped. The first drop and the first panic are logged.
type Observer interface {
	// Observe gets the values of the caller's context, such as its span, but not its deadline or cancellation.
	Observe(ctx context.Context, call Call)
}

// Call describes a call of the HTTP API, with all its retries. It has no token.
type Call struct {
	// Operation is create, wait, read, renew, change, delete, lookup, map, semaphore or load, as in the server's metrics.
	Operation string
	// Result is ok, waiting if a reservation is not held yet, or the server's error code, such as unavailable. It is canceled or timeout
	// if the call's context has ended it, and indeterminate if no leader has responded.
	Result string
	// Member is the URL of the server that got the last attempt.
	Member string
	// ID is that of the reservation, or empty. Do not make it the label of a metric.
	ID string
	// Start is when the first attempt began.
	Start time.Time
	// Duration includes the wait of a long poll.
	Duration time.Duration
}

// observe reports a call that has ended with err. Requests outside the HTTP API have no operation, and are left out.
func (c *Client) observe(ctx context.Context, call *call, began time.Time, member string, into result, err error) {
	seen := Call{Operation: call.observedAs, Result: resultOf(ctx, into, err), Member: member, Start: began, Duration: time.Since(began)}
	if seen.Operation == "" {
		seen.Operation = call.op
	}
	if call.op != opMap {
		seen.ID = call.id
	}
	if seen.Operation != "" {
		c.observations.add(observation{context.WithoutCancel(ctx), seen})
	}
}

func resultOf(ctx context.Context, into result, err error) string {
	if err == nil {
		response, ofReservation := into.(*responseBody)
		if ofReservation && (response.State == Waiting || response.State == Offered) {
			return "waiting"
		}
		return "ok"
	}
	e, isResponse := errors.AsType[*Error](err)
	switch {
	case isResponse && e.Code != "" && answered(err):
		return e.Code
	case errors.Is(err, ErrBusy): // from a proxy
		return "busy"
	case errors.Is(ctx.Err(), context.Canceled):
		return "canceled"
	case hasEnded(ctx):
		return "timeout"
	}
	return "indeterminate"
}

type observation struct {
	ctx  context.Context
	call Call
}

// observations is the queue of an observer.
type observations struct {
	observer            Observer
	log                 func() *slog.Logger
	warnDrop, warnPanic sync.Once

	mu      sync.Mutex
	queue   []observation
	drained chan struct{} // closed when the queue is empty again; nil while nothing is being delivered
}

func (o *observations) add(next observation) {
	o.mu.Lock()
	isFull := len(o.queue) >= maxObservations
	if !isFull {
		o.queue = append(o.queue, next)
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.deliverAll() // ends when the queue is empty
	}
	o.mu.Unlock()
	if isFull {
		o.warnDrop.Do(func() { o.log().Warn("reservation: the observer is too slow, and misses calls") })
	}
}

func (o *observations) deliverAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 {
		next := o.queue[0]
		o.queue[0] = observation{}
		o.queue = o.queue[1:]
		o.mu.Unlock()
		o.deliver(next)
		o.mu.Lock()
	}
	close(o.drained)
	o.drained = nil
}

func (o *observations) deliver(next observation) {
	defer func() {
		if cause := recover(); cause != nil {
			o.warnPanic.Do(func() { o.log().Warn("reservation: the observer has panicked", "cause", cause) })
		}
	}()
	o.observer.Observe(next.ctx, next.call)
}

// flush waits for the observer, up to flushTimeout.
func (o *observations) flush() {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(flushTimeout):
	}
}
