package gate

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/load"
)

const (
	// A request that waits in the gate has its body read first, up to this size and for this time.
	maxHeldBodyBytes = 64 << 10
	heldBodyTimeout  = 5 * time.Second

	// A body that the shop does not get is read up to this size and for this time, while each step arrives in its time.
	maxDrainedBytes  = 32 << 20
	drainBodyTimeout = 2 * time.Minute
	drainStepBytes   = 16 << 10
	drainStepTimeout = 5 * time.Second
)

// upload is a request's body. It times out a stalled sender, and tells a client's faults from the shop's.
type upload struct {
	source io.ReadCloser
	conn   *http.ResponseController
	stall  time.Duration
	ahead  bytes.Buffer // read from source, but not yet passed on

	complete, failed atomic.Bool

	mu       sync.Mutex
	deadline time.Time // if set, it replaces the stall timeout
}

// body returns nil for a request without one.
func (q *request) body() *upload {
	if q.upload == nil && q.hasBody() {
		q.upload = &upload{source: q.r.Body, conn: http.NewResponseController(q.w), stall: q.entrance.cfg.timeouts.stall}
	}
	return q.upload
}

// watchSender reports whether the request's context will end if its sender leaves, so that it can be delayed safely. net/http
// watches a connection only after the body, and so do front proxies, whose checks have none.
func (q *request) watchSender() bool {
	body := q.body()
	switch {
	case q.forwarded:
		return q.isSafe()
	case body == nil:
		return true
	case q.r.ContentLength > maxHeldBodyBytes:
		return false
	}
	body.setDeadline(time.Now().Add(heldBodyTimeout))
	defer body.setDeadline(time.Time{})
	body.readAhead(maxHeldBodyBytes + 1)
	return body.complete.Load() && body.ahead.Len() <= maxHeldBodyBytes
}

// readAhead buffers the first bytes of the body.
func (u *upload) readAhead(size int) {
	_, _ = u.ahead.ReadFrom(io.LimitReader(readerFunc(u.readSource), int64(size-u.ahead.Len()))) // readSource records a failure
}

type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// Read implements io.Reader.
func (u *upload) Read(b []byte) (int, error) {
	if u.ahead.Len() > 0 {
		return u.ahead.Read(b)
	}
	return u.readSource(b)
}

func (u *upload) readSource(b []byte) (int, error) {
	// The transport reads once more after the last byte. By then net/http may have closed the body to send the shop's response, which
	// an error would cut short.
	if u.complete.Load() {
		return 0, io.EOF
	}
	if u.failed.Load() {
		return 0, load.ErrUpload
	}
	u.extendDeadline() // net/http clears it at the end of the body
	n, err := u.source.Read(b)
	switch {
	case errors.Is(err, io.EOF):
		u.complete.Store(true)
	case err != nil:
		u.failed.Store(true)
		return n, load.ErrUpload
	}
	return n, err
}

func (u *upload) extendDeadline() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.deadline.IsZero() {
		_ = u.conn.SetReadDeadline(time.Now().Add(u.stall)) // the read reports a closed connection
	}
}

// setDeadline also affects a read in progress. It leaves a complete body alone, because a timeout would cancel the request.
func (u *upload) setDeadline(t time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.deadline = t
	if !t.IsZero() && !u.complete.Load() {
		_ = u.conn.SetReadDeadline(t) // the read reports a closed connection
	}
}

// discard bounds the time for which net/http reads the rest of the body, so that the client sees the response.
func (u *upload) discard() { u.setDeadline(time.Now().Add(discardTimeout)) }

// drainBody reads and drops the rest of a body before the gate's own response. A browser reads no response until it has sent
// everything. After an early one, net/http would reset the connection, and so would a front proxy that streams the body.
func (q *request) drainBody() {
	body := q.body()
	if body == nil || body.complete.Load() || q.r.ContentLength > maxDrainedBytes {
		return
	}
	if q.forwarded { // a front proxy may pass on the length of a body that it keeps
		return
	}
	if q.r.Header.Get("Expect") != "" { // the client reads before it sends, and a read would ask it for the body
		return
	}
	share, entered := q.entrance.allowances.drained.enter(owner{client: q.clientNetwork()})
	if !entered {
		return
	}
	defer share.release()
	giveUp := time.Now().Add(drainBodyTimeout)
	for read := 0; read <= maxDrainedBytes; read += drainStepBytes {
		if time.Now().After(giveUp) || q.entrance.draining.Err() != nil {
			return
		}
		body.setDeadline(time.Now().Add(drainStepTimeout))
		_, err := io.CopyN(io.Discard, readerFunc(body.readSource), drainStepBytes)
		if err != nil {
			return
		}
	}
}

// Close implements io.Closer.
func (u *upload) Close() error { return u.source.Close() }
