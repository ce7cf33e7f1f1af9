package reservation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"time"
)

// This file opens streams, and decides when calls are single requests instead. See H27 in client/RULES.md.

const (
	streamPath     = "/v1/stream"
	streamProtocol = "ticketing-stream"

	// upgradePatience is the longest that calls wait for the response to an upgrade. It goes on without them, and may serve later ones.
	upgradePatience = time.Second
	// maxSharedDial is how long new calls join a dial. A later one dials anew, because TCP would repeat its SYN ever more slowly.
	maxSharedDial = time.Second
	// maxStreamAge retires a stream whose bye is overdue.
	maxStreamAge = time.Minute
	// refusedFor and failedFor are how long calls are single requests after a lasting refusal, and after a passing failure.
	refusedFor = time.Minute
	failedFor  = time.Second
)

var errNoStream = errors.New("no stream takes the call") // nothing was sent

// streams are those to one address. Only the current one takes new calls.
type streams struct {
	client  *Client
	address string

	mu          sync.Mutex // also guards each stream
	current     *stream
	singlyUntil time.Time
	refusal     *upgrade // the cause of singlyUntil, if that is a response
	isBlocked   bool     // the address serves single requests, and has failed its last upgrade
	hasWarned   bool
}

// upgrade is the opening of a stream. streams.mu guards it.
type upgrade struct {
	began       time.Time
	connectedAt time.Time
	connected   chan struct{} // closed once connectedAt is set
	settled     chan struct{} // closed once the stream is open or has failed

	obstacle   string // why it has failed, if that is worth a warning
	isBypassed bool   // a call that it has turned away has got Ticketing's response
}

// do makes one attempt, which began at sent, and returns the line of its reply. After errNoStream, the caller must send a single
// request, and pass the upgrade, if there is one, to bypassed once Ticketing has responded.
func (ss *streams) do(ctx context.Context, c *call, sent time.Time) (reply string, _ *upgrade, _ error) {
	if err := ctx.Err(); err != nil {
		return "", nil, &miss{address: ss.address, err: err}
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
		return "", nil, errNoStream
	}

	ss.mu.Lock()
	defer ss.mu.Unlock()
	if sent.Before(ss.singlyUntil) {
		return "", ss.refusal, errNoStream
	}
	if ss.current == nil || ss.current.isStale(sent) {
		ss.replace(ss.open(sent))
	}
	s := ss.current
	s.users++
	defer s.leave()
	deadline := sent.Add(c.wait + c.timeout)
	if s.conn == nil {
		if err := s.awaitUpgrade(ctx, deadline); err != nil {
			return "", &s.upgrade, err
		}
		rest := c.after(time.Since(sent))
		fields = rest.appendFields(fields[:0])
	}
	reply, err := s.exchange(ctx, c.op, fields, deadline)
	return reply, nil, err
}

// carriesCalls reports whether a call would use a stream now.
func (ss *streams) carriesCalls() bool {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s := ss.current
	if s == nil {
		return !time.Now().Before(ss.singlyUntil)
	}
	isOverdue := !s.connectedAt.IsZero() && time.Since(s.connectedAt) >= upgradePatience
	return s.conn != nil || (!isOverdue && !ss.isBlocked)
}

// bypassed records that a single request has succeeded where u has not.
func (ss *streams) bypassed(u *upgrade) {
	ss.mu.Lock()
	isFirst := !u.isBypassed
	u.isBypassed = true
	obstacle := ""
	if isFirst {
		obstacle = ss.judge(u)
	}
	ss.mu.Unlock()
	ss.warn(obstacle)
}

// judge gives up on streams for a while if u has failed at an address that serves single requests. It returns what to warn of, if
// anything. The caller holds ss.mu.
func (ss *streams) judge(u *upgrade) (obstacle string) {
	if u.obstacle == "" || !u.isBypassed || ss.hasStream() {
		return ""
	}
	ss.isBlocked = true
	ss.singlyUntil = time.Now().Add(refusedFor)
	if ss.hasWarned {
		return ""
	}
	ss.hasWarned = true
	return u.obstacle
}

// hasStream reports whether the current stream is open. The caller holds ss.mu.
func (ss *streams) hasStream() bool { return ss.current != nil && ss.current.conn != nil }

func (ss *streams) warn(obstacle string) {
	if obstacle != "" {
		ss.client.log().Warn("reservation: no stream opens, so calls are sent as single requests, which cost more; see docs/STREAMS.md",
			"address", ss.address, "cause", obstacle)
	}
}

// discard retires the current stream, unless that is younger than the attempt that has cast doubt on it. Otherwise the timeouts of
// one dead stream would each retire a successor. wasTarget says that the attempt went to this address.
func (ss *streams) discard(attempted time.Time, wasTarget bool) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	switch {
	case !ss.hasStream(), ss.current.began.After(attempted):
	case wasTarget:
		ss.current.distrust()
	default:
		ss.replace(nil)
	}
}

// close retires the current stream. If that ends its upgrade, it returns once the dial is no longer wanted.
func (ss *streams) close() {
	ss.mu.Lock()
	s := ss.current
	ss.replace(nil)
	hasEnded := s != nil && s.users == 0
	ss.mu.Unlock()
	if hasEnded {
		<-s.settled
	}
}

// replace makes next the current stream. The previous one ends with its last call. The caller holds ss.mu.
func (ss *streams) replace(next *stream) {
	previous := ss.current
	ss.current = next
	if previous != nil && previous != next && previous.users == 0 {
		previous.end(errRetired)
	}
}

// pause has calls sent as single requests for at least d. The caller holds ss.mu.
func (ss *streams) pause(d time.Duration, refusal *upgrade) {
	if until := time.Now().Add(d); until.After(ss.singlyUntil) {
		ss.singlyUntil = until
		ss.refusal = refusal
	}
}

// open returns a stream whose upgrade has begun.
func (ss *streams) open(now time.Time) *stream {
	ctx, end := context.WithCancelCause(context.Background())
	s := newStream(ss, end)
	s.upgrade = upgrade{began: now, connected: make(chan struct{}), settled: make(chan struct{})}
	go func() { // ends with ctx, or when the connection does
		resp, err := s.requestUpgrade(ctx)
		conn := connectionOf(resp)
		if conn == nil && resp != nil {
			_ = resp.Body.Close()
		}
		ss.warn(s.settle(conn, resp, err))
		if conn != nil {
			s.serve(ctx, conn)
		}
	}()
	return s
}

// requestUpgrade allows the time of an attempt for the connection, and as much for the response.
func (s *stream) requestUpgrade(ctx context.Context) (*http.Response, error) {
	limit := time.AfterFunc(attemptTimeout, func() { s.end(context.DeadlineExceeded) })
	defer limit.Stop()
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.socket = got.Conn
		if s.connectedAt.IsZero() { // net/http tries another connection if a kept one is closed
			limit.Reset(attemptTimeout)
			s.connectedAt = time.Now()
			close(s.connected)
		}
	}}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodGet, s.address+streamPath, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", streamProtocol)
	s.client.authorize(req)
	return s.client.roundTrip(req, s.address)
}

// connectionOf returns the connection of a proper 101, and otherwise nil.
func connectionOf(resp *http.Response) io.ReadWriteCloser {
	if resp == nil || resp.StatusCode != http.StatusSwitchingProtocols || !strings.EqualFold(resp.Header.Get("Upgrade"), streamProtocol) {
		return nil
	}
	conn, _ := resp.Body.(io.ReadWriteCloser)
	return conn
}

// settle records the result of the upgrade, and returns what to warn of, if anything.
func (s *stream) settle(conn io.Writer, resp *http.Response, err error) (obstacle string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(s.settled)
	if conn != nil {
		s.conn = conn
		s.isBlocked = false
		if s.current != nil && s.current.conn == nil && s.users > 0 { // a slow dial has beaten its successor
			s.replace(s)
		}
		return ""
	}

	if _, missed := errors.AsType[*miss](err); missed {
		s.isBlocked = false
		s.fail(err)
		return ""
	}
	s.fail(errNoStream)
	switch {
	case errors.Is(err, errRetired), s.hasStream():
	case timedOut(err) && s.isBypassed: // a later response would only show that a frozen member has thawed
		s.obstacle = "the upgrade got no response"
	case timedOut(err):
	case err != nil:
		s.obstacle = "the connection was closed without a response to the upgrade"
		s.pause(failedFor, nil)
	case resp.StatusCode == http.StatusTooManyRequests, !answered(&Error{Status: resp.StatusCode}):
		s.pause(failedFor, nil)
	case resp.StatusCode == http.StatusUnauthorized:
		s.pause(refusedFor, nil)
	default:
		s.obstacle = fmt.Sprint("the upgrade got HTTP ", resp.StatusCode)
		s.pause(refusedFor, &s.upgrade)
	}
	return s.judge(&s.upgrade)
}

// awaitUpgrade returns nil once the stream is open, and errNoStream in time for a single request. The caller holds s.mu, which is
// released meanwhile.
func (s *stream) awaitUpgrade(ctx context.Context, deadline time.Time) error {
	if s.isBlocked {
		return errNoStream
	}
	if err := s.await(ctx, s.connected, time.Until(deadline)); err != nil {
		return &miss{address: s.address, err: err}
	}
	spare := time.Until(deadline)
	if callers, ok := ctx.Deadline(); ok && ctx.Done() != nil {
		spare = min(spare, time.Until(callers))
	}
	_ = s.await(ctx, nil, min(spare/2, upgradePatience-time.Since(s.connectedAt))) // the state tells what has happened
	switch {
	case s.conn != nil:
		return nil
	case s.failure != nil:
		return s.failure
	case ctx.Err() != nil:
		return &miss{address: s.address, err: ctx.Err()}
	}
	return errNoStream
}

// await waits without s.mu until the upgrade is settled or event is closed.
func (s *stream) await(ctx context.Context, event <-chan struct{}, limit time.Duration) error {
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-event:
	case <-s.settled:
	case <-time.After(limit):
		return context.DeadlineExceeded
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// isStale reports whether a new call should not use s. The caller holds s.mu.
func (s *stream) isStale(now time.Time) bool {
	if s.connectedAt.IsZero() {
		return now.Sub(s.began) > maxSharedDial
	}
	return now.Sub(s.began) > maxStreamAge
}
