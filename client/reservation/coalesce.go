package reservation

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	// batchInterval separates the batches of a lane, unless they are full. Without it, most batches would carry a few calls.
	batchInterval   = 10 * time.Millisecond
	maxBatchCalls   = 1000
	maxBatchBytes   = 250 << 10
	maxLaneBatches  = 8        // in flight
	maxResultsBytes = 16 << 20 // of the response to a batch
	// singlyFor is how long calls avoid batches after an address has rejected one.
	singlyFor = time.Minute
)

// After these errors a call is sent as a single request.
var (
	errNoBatches   = errors.New("the server does not accept batches")
	errInterrupted = errors.New("the batch was canceled for another call") // this one may have taken effect
)

// coalescer gathers the concurrent calls to one address in batches. Each kind of call has a lane, so that polls do not wait for
// the commits of other calls, and are not interrupted with them.
type coalescer struct {
	polls, commits, revocable lane
}

func newCoalescer(c *Client, address string) *coalescer {
	post := func(ctx context.Context, body []byte, into *batchResults) error {
		batch := call{method: http.MethodPost, path: "/v1/batch", body: json.RawMessage(body), maxResponse: maxResultsBytes}
		_, err := c.send(ctx, address, batch, into)
		return err
	}
	newLane := func(revocable bool) lane {
		return lane{address: address, post: post, revocable: revocable, inFlight: make(chan struct{}, maxLaneBatches)}
	}
	return &coalescer{polls: newLane(false), commits: newLane(false), revocable: newLane(true)}
}

func (c *coalescer) laneOf(op string) *lane {
	switch op {
	case opCreate:
		return &c.revocable
	case opWait, opRead:
		return &c.polls
	}
	return &c.commits
}

// lane sends calls in batches.
type lane struct {
	address string
	post    func(ctx context.Context, body []byte, into *batchResults) error
	// revocable calls must not take effect long after their caller has left, or they could undo its next call. A server learns that
	// only from the closing of the connection.
	revocable bool
	inFlight  chan struct{} // has an element for each batch

	mu          sync.Mutex
	queue       []*laneCall
	dispatching bool
	singlyUntil time.Time
}

type laneCall struct {
	encoded []byte
	done    chan struct{} // closed once result or err is set
	result  *batchResult
	err     error

	// With lane.mu:
	left  bool
	batch *batch // nil while queued
}

type batch struct {
	calls   []*laneCall
	waiting int // calls whose callers have not left; with lane.mu
	cancel  context.CancelFunc
}

// do makes one attempt of o, which ends with ctx.
func (l *lane) do(ctx context.Context, o *operation) (*batchResult, error) {
	encoded, _ := json.Marshal(o) // holds only plain values
	c := &laneCall{encoded: encoded, done: make(chan struct{})}
	if err := ctx.Err(); err != nil {
		return nil, &miss{address: l.address, err: err}
	}
	first, ok := l.enqueue(c)
	switch {
	case !ok:
		return nil, errNoBatches
	case first:
		go l.dispatch() // ends when the queue is empty
	}
	select {
	case <-c.done:
		return c.result, c.err
	case <-ctx.Done():
	}
	if l.leave(c) {
		<-c.done // the connection is closed
		if m, ok := errors.AsType[*miss](c.err); ok {
			return nil, &miss{address: l.address, lockPort: m.lockPort, err: ctx.Err()}
		}
	}
	if c.batch == nil { // it is final once c has left
		return nil, &miss{address: l.address, err: ctx.Err()}
	}
	return nil, ctx.Err()
}

// enqueue reports whether the caller must see to it that the queue is sent. Unless ok, c has to be sent singly.
func (l *lane) enqueue(c *laneCall) (first, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.singlyUntil) || len(c.encoded) > maxBatchBytes {
		return false, false
	}
	l.queue = append(l.queue, c)
	first = !l.dispatching
	l.dispatching = true
	return first, true
}

// leave withdraws c, and reports whether that has canceled its batch.
func (l *lane) leave(c *laneCall) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.left = true
	if c.batch == nil {
		return false
	}
	c.batch.waiting--
	if c.batch.waiting > 0 && !l.revocable {
		return false
	}
	c.batch.cancel()
	return true
}

func (l *lane) dispatch() {
	for {
		l.inFlight <- struct{}{}
		l.mu.Lock()
		started := l.startBatch()
		full := len(l.queue) > 0
		l.dispatching = started
		l.mu.Unlock()
		if !started {
			return
		}
		if !full {
			time.Sleep(batchInterval)
		}
	}
}

// startBatch sends the first calls of the queue, and reports whether there were any. The caller holds l.mu, and has added an element
// to l.inFlight, which startBatch removes.
func (l *lane) startBatch() bool {
	ctx, cancel := context.WithCancel(context.Background())
	b := &batch{cancel: cancel}
	l.fill(b)
	if len(b.calls) == 0 {
		cancel()
		<-l.inFlight
		return false
	}
	go func() { // ends with the response, or when its callers have left
		defer cancel()
		l.send(ctx, b)
		<-l.inFlight
	}()
	return true
}

// fill moves as many calls from the queue to b as fit. The caller holds l.mu.
func (l *lane) fill(b *batch) {
	room := maxBatchBytes
	for len(l.queue) > 0 && len(b.calls) < maxBatchCalls && len(l.queue[0].encoded) <= room {
		c := l.queue[0]
		l.queue[0] = nil
		l.queue = l.queue[1:]
		if !c.left {
			c.batch = b
			b.calls = append(b.calls, c)
			room -= len(c.encoded)
		}
	}
	b.waiting = len(b.calls)
}

func (l *lane) send(ctx context.Context, b *batch) {
	var body []byte
	for _, c := range b.calls {
		body = append(body, ',')
		body = append(body, c.encoded...)
	}
	body[0] = '['
	results := make(batchResults, 0, len(b.calls))
	err := l.post(ctx, append(body, ']'), &results)
	if err == nil && len(results) != len(b.calls) {
		err = &Error{Status: http.StatusOK}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		err = errors.Join(errInterrupted, err)
	case rejectsBatches(err):
		err = errNoBatches
	}
	if errors.Is(err, errNoBatches) {
		l.mu.Lock()
		l.singlyUntil = time.Now().Add(singlyFor)
		l.mu.Unlock()
	}
	for i, c := range b.calls {
		c.err = err
		if err == nil {
			c.result = &results[i]
		}
		close(c.done)
	}
}

// rejectsBatches reports whether single requests may succeed where a batch has failed. A proxy may have any objection.
func rejectsBatches(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok || !answered(err) {
		return false
	}
	return e.Status/100 != 2 && !errors.Is(e, ErrUnauthorized) && e.Status != http.StatusTooManyRequests
}
