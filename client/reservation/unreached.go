package reservation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// lockGreeting matches what net/http makes of the greeting of a lock port. It has no error values for that. The last form means that
// the greeting arrived before the request was written.
var lockGreeting = regexp.MustCompile(`malformed HTTP status code "[\w-]{8}"$|malformed HTTP response "TCKCLI3|readLoopPeekFailLocked: %!w\(<nil>\)`)

// miss is the failure of an attempt that has certainly not reached the API.
type miss struct {
	address  string
	lockPort bool
	err      error
}

func (m *miss) Unwrap() error { return m.err }

func (m *miss) Error() string { return m.address + ": " + m.cause() }

// cause leaves out the request's URL, whose ID may be that of a session.
func (m *miss) cause() string {
	cause := m.err
	if e, ok := errors.AsType[*url.Error](cause); ok {
		cause = e.Err
	}
	switch {
	case m.lockPort:
		return "the port speaks the lock protocol, not HTTP"
	case errors.Is(cause, context.DeadlineExceeded):
		return "timed out while connecting"
	}
	return cause.Error()
}

// roundTrip sends a request, and returns a *miss if that cannot have reached the API.
func (c *Client) roundTrip(req *http.Request, address string) (*http.Response, error) {
	var traced, connected atomic.Bool // a custom transport may ignore the trace
	_, isStandard := c.http.Transport.(*http.Transport)
	traced.Store(isStandard)
	trace := &httptrace.ClientTrace{
		GetConn: func(string) {
			traced.Store(true)
			c.traced.Store(true)
		},
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}
	resp, err := c.http.Do(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	switch {
	case err == nil:
		return resp, nil
	case lockGreeting.MatchString(err.Error()):
		return nil, &miss{address: address, lockPort: true, err: err}
	case !connected.Load() && (traced.Load() || failedToDial(err)), closedBeforeWrite(err):
		return nil, &miss{address: address, err: err}
	}
	return nil, err
}

func failedToDial(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial"
}

// closedBeforeWrite reports whether net/http has given up a connection before the request was complete, as it does after a greeting.
func closedBeforeWrite(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && (e.Op == "write" || e.Op == "raw-write") && errors.Is(e, net.ErrClosed)
}

// misses collects why the attempts of a call have not reached the API.
type misses struct {
	flag    string  // the server's flag for the listener
	first   []*miss // of each address; the deadline may cut a later attempt short
	reached bool    // some attempt may have
	hungUp  bool    // one of those was closed without a response, as at a peer port
}

func (ms *misses) add(address string, err error) {
	m, missed := errors.AsType[*miss](err)
	known := slices.IndexFunc(ms.first, func(m *miss) bool { return m.address == address })
	switch {
	case known >= 0 && ms.first[known].lockPort && timedOut(err): // a lock port delays its greeting after repeated failures
	case !missed:
		ms.reached = true
		ms.hungUp = ms.hungUp || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	case known < 0:
		ms.first = append(ms.first, m)
	case m.lockPort:
		ms.first[known] = m
	}
}

// explain gives the error of the call a message that begins with the address to correct, if there is one.
func (ms *misses) explain(err error) error {
	foundLockPort := slices.ContainsFunc(ms.first, func(m *miss) bool { return m.lockPort })
	if ms.hungUp && !foundLockPort {
		advice := "; if the connection is always closed, check that ticketingd runs with " + ms.flag + " on this address"
		return &explainedError{message: err.Error() + advice, err: err}
	}
	if ms.reached && !foundLockPort {
		return err
	}
	parts := []string{fmt.Sprintf("%v; check that ticketingd runs with %s on this address", ms.first[0], ms.flag)}
	for _, m := range ms.first[1:] {
		parts = append(parts, m.Error())
	}
	if ms.reached {
		parts = append(parts, "another attempt got no response; outcome unknown")
	}
	return &explainedError{message: strings.Join(parts, "; "), err: err}
}

// explainedError replaces the message of an error.
type explainedError struct {
	message string
	err     error
}

func (e *explainedError) Error() string { return e.message }

func (e *explainedError) Unwrap() error { return e.err }
