package reservation

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// This file leads each call to a stream, or to a single request if fallback says so. See H27 in client/RULES.md.

// maxStreamAge retires a stream whose bye is overdue.
const maxStreamAge = time.Minute

var errNoStream = errors.New("no stream takes the call") // nothing was sent

// streams are those to one address.
type streams struct {
	client  *Client
	address string
	created time.Time // the zero of the policy's moments

	probeEnded chan struct{} // wakes one waiting call to be the next probe; it holds one signal, so that its sender never blocks

	mu       sync.Mutex // also guards each stream
	policy   fallback
	current  *stream // takes new calls
	old      *stream // has said bye, and takes calls while its successor is overdue
	upgrades map[*upgrade]struct{}
	news     *news // nil unless a call has waited since the last news
}

// news wakes the calls that wait for a stream. Without a stream or a failure, they ask the policy again.
type news struct {
	ready   chan struct{} // closed once the other fields are set
	opened  *stream
	failure error
}

func newStreams(c *Client, address string) *streams {
	return &streams{
		client: c, address: address, created: time.Now(), probeEnded: make(chan struct{}, 1),
		policy: newFallback(), upgrades: map[*upgrade]struct{}{},
	}
}

func (ss *streams) now() moment { return time.Since(ss.created) }

// do makes one attempt, which began at sent, and returns the line of its reply. After errNoStream, the caller must send a single
// request. If there is a way, it must then pass the result to judge.
func (ss *streams) do(ctx context.Context, c *call, sent time.Time) (reply string, instead way, err error) {
	if err := ctx.Err(); err != nil {
		return "", "", &miss{address: ss.address, err: err}
	}
	var space [usualCallBytes]byte
	fields := space[:0]
	if body, ok := c.body.(requestBody); ok && len(body.From) > 0 {
		buffer := pickBuffers.Get().(*[maxCallBytes]byte)
		defer pickBuffers.Put(buffer)
		fields = buffer[:0]
	}
	fields = c.appendFields(fields)
	if len(fields) > maxCallBytes {
		return "", "", errNoStream
	}

	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.current != nil && sent.Sub(ss.current.openedAt) > maxStreamAge {
		ss.current.retire()
	}
	s := ss.current
	deadline := sent.Add(c.wait + c.timeout)
	if s == nil {
		s, instead, err = ss.find(ctx, c, sent)
		if err != nil {
			return "", instead, err
		}
		rest := c.after(time.Since(sent))
		fields = rest.appendFields(fields[:0])
		deadline = time.Now().Add(rest.wait + rest.timeout)
	}
	s.users++
	defer s.leave()
	reply, err = s.exchange(ctx, c.op, fields, deadline)
	return reply, "", err
}

// find follows the policy until it has a stream, or errNoStream with a way, or the attempt has failed unsent. The caller holds
// ss.mu, which is released meanwhile.
func (ss *streams) find(ctx context.Context, c *call, sent time.Time) (*stream, way, error) {
	timeout := sent.Sub(ss.created) + c.timeout
	limit := c.timeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = max(0, min(limit, deadline.Sub(sent)))
	}
	for ss.current == nil {
		if ss.now() >= timeout {
			return nil, "", &miss{address: ss.address, err: context.DeadlineExceeded}
		}
		next := ss.policy.route(ss.now(), limit, isUrgent(c.op), ss.old != nil)
		if next.dials {
			ss.dial(false)
		}
		switch next.way {
		case wayOld:
			return ss.old, "", nil
		case waySingle, wayProbe:
			return nil, next.way, errNoStream
		}
		opened, err := ss.await(ctx, min(next.until, timeout))
		if err != nil {
			return nil, "", err
		}
		if opened != nil {
			return cmp.Or(ss.current, opened), "", nil
		}
	}
	return ss.current, "", nil
}

// await waits for news without ss.mu. It returns a stream that has opened even if that has ended since, because a caller that
// dialed again would never stop at a proxy that closes each stream at once.
func (ss *streams) await(ctx context.Context, until moment) (*stream, error) {
	if ss.news == nil {
		ss.news = &news{ready: make(chan struct{})}
	}
	awaited := ss.news
	ss.mu.Unlock()
	select {
	case <-awaited.ready:
	case <-ss.probeEnded:
	case <-time.After(until - ss.now()):
	case <-ctx.Done():
	}
	ss.mu.Lock()
	if err := ctx.Err(); err != nil {
		return nil, &miss{address: ss.address, err: err}
	}
	return awaited.opened, awaited.failure
}

// announce follows each change of the policy that can end a wait. The caller holds ss.mu.
func (ss *streams) announce(opened *stream, failure error) {
	if ss.old != nil && (opened != nil || ss.policy.isSingly) {
		ss.old.retire()
	}
	if ss.news != nil {
		ss.news.opened = opened
		ss.news.failure = failure
		close(ss.news.ready)
		ss.news = nil
	}
}

// judge records the result of a single request that do has ordered.
func (ss *streams) judge(sentAs way, err error) {
	ss.mu.Lock()
	defer ss.unlockAndWarn()
	switch ss.policy.judge(ss.now(), endingOf(err), sentAs == wayProbe) {
	case reactTrial:
		ss.dial(true)
	case reactFail:
		ss.announce(nil, asMiss(ss.address, err))
	}
	if sentAs == wayProbe {
		select {
		case ss.probeEnded <- struct{}{}:
		default:
		}
	}
}

func endingOf(err error) ending {
	e, isResponse := errors.AsType[*Error](err)
	switch {
	case err == nil:
		return endingOK
	case isResponse:
		return ending(e.Status)
	case timedOut(err), errors.Is(err, context.Canceled):
		return endingTimeout
	}
	return endingFailed
}

// asMiss returns the failure of another call as that of an unsent one.
func asMiss(address string, err error) *miss {
	if m, ok := errors.AsType[*miss](err); ok {
		return m
	}
	return &miss{address: address, err: err}
}

// unlockAndWarn releases ss.mu first, so that a slow log delays no other call.
func (ss *streams) unlockAndWarn() {
	cause := ss.policy.takeWarning()
	ss.mu.Unlock()
	if cause != "" {
		ss.client.log().Warn("reservation: no stream opens, so calls are sent as single requests, which cost more; see docs/STREAMS.md",
			"address", ss.address, "cause", cause)
	}
}

// carriesCalls reports whether a new call would use a stream, or wait for one.
func (ss *streams) carriesCalls() bool {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.current != nil || !ss.policy.isSingly
}

// discard retires the streams that were open when an attempt cast doubt on them. Otherwise the timeouts of one dead stream would
// each retire a successor. wasTarget says that the attempt went to this address.
func (ss *streams) discard(attempted time.Time, wasTarget bool) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for _, s := range []*stream{ss.current, ss.old} {
		switch {
		case s == nil, s.openedAt.After(attempted):
		case wasTarget:
			s.distrust()
		default:
			s.retire()
		}
	}
}

// close retires the streams, and returns once no dial is wanted any more. Calls that still wait dial again.
func (ss *streams) close() {
	ss.mu.Lock()
	for _, s := range []*stream{ss.current, ss.old} {
		if s != nil {
			s.retire()
		}
	}
	dropped := ss.dropUpgrades()
	ss.policy.startOver()
	ss.announce(nil, nil)
	ss.mu.Unlock()
	for u := range dropped {
		<-u.returned
	}
}
