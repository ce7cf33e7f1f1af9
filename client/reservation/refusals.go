package reservation

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	// refusalShare divides Request.MaxWait into the time for which a refusal is repeated. The queue barely shrinks meanwhile.
	refusalShare = 10
	// maxRefusalTime bounds that time, because an operator may open the semaphore at any moment.
	maxRefusalTime = time.Second
	// refusalPause keeps callers that retry at once from starving the process.
	refusalPause = time.Millisecond
)

// refusals remembers ErrWaitTooLong for a moment, so that most of a crowd costs no request. The zero value is ready for use.
type refusals struct {
	mu     sync.Mutex
	latest map[string]refusal // by semaphore
}

type refusal struct {
	err     Error
	maxWait time.Duration
	until   time.Time
}

// unlessRefused calls create, unless a refusal of req arrives while it waits for its turn to dial. That time counts against MaxWait.
func (c *Client) unlessRefused(ctx context.Context, req Request, create func(context.Context, Request) (receipt, error)) (receipt, error) {
	if req.MaxWait <= 0 {
		return create(ctx, req)
	}
	began := time.Now()
	if c.traced.Load() && !c.usesStream() {
		dialing, endTurn, err := c.dials.take(ctx)
		if err != nil {
			return receipt{}, err
		}
		defer endTurn()
		ctx = dialing
	}
	if err := c.refusals.recall(req); err != nil {
		return receipt{}, err
	}
	reduced := req
	reduced.MaxWait = max(req.MaxWait-time.Since(began), time.Millisecond)
	rc, err := create(ctx, reduced)
	c.refusals.record(req, err)
	return rc, err
}

// usesStream reports whether the next call needs no connection of its own.
func (c *Client) usesStream() bool {
	return c.streams != nil && c.streams[c.current.Load()%uint64(len(c.streams))].carriesCalls()
}

// recall returns the error of a recent request that would have waited as long as req, or nil.
func (rs *refusals) recall(req Request) error {
	if req.MaxWait <= 0 || !req.queues() {
		return nil
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	last := rs.latest[req.Semaphore]
	if req.MaxWait > last.maxWait || !time.Now().Before(last.until) {
		return nil
	}
	return new(last.err)
}

// record remembers the server's response to req, if it is a refusal.
func (rs *refusals) record(req Request, err error) {
	e, ok := errors.AsType[*Error](err)
	if !ok || !errors.Is(e, ErrWaitTooLong) {
		return
	}
	now := time.Now()
	lasts := min(req.MaxWait/refusalShare, maxRefusalTime)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.latest == nil {
		rs.latest = map[string]refusal{}
	}
	maps.DeleteFunc(rs.latest, func(_ string, old refusal) bool { return old.until.Before(now) })
	rs.latest[req.Semaphore] = refusal{err: *e, maxWait: req.MaxWait, until: now.Add(lasts)}
}
