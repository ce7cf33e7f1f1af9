package httpapi

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// directInput is the input of a direct connection. It records each header, so that http.Server can
// read it again.
type directInput struct {
	net.Conn
	buffer           *bufio.Reader   // reads from this input
	connected        context.Context // ends when a read finds that the caller has left
	hangUp           context.CancelFunc
	due              time.Time                 // unless zero, overrides the read deadline
	recorded, unread []byte                    // recorded is nil except while a header is read
	await            func([]byte) (int, error) // unless nil, reads in place of Conn
}

func newDirectInput(conn net.Conn) *directInput {
	in := &directInput{Conn: conn}
	in.buffer = bufio.NewReader(in)
	in.connected, in.hangUp = context.WithCancel(withSocket(context.Background(), conn))
	return in
}

func (in *directInput) NetConn() net.Conn { return in.Conn }

func (in *directInput) CloseWrite() error {
	return in.Conn.(interface{ CloseWrite() error }).CloseWrite()
}

// SetReadDeadline with the zero time also clears due. Both ways call it when a request has been read.
func (in *directInput) SetReadDeadline(t time.Time) error {
	if t.IsZero() && !in.due.IsZero() { // once it is zero, another goroutine may be reading it
		in.due = t
	}
	return in.Conn.SetReadDeadline(t)
}

func (in *directInput) Read(b []byte) (int, error) {
	switch {
	case len(in.unread) > 0:
		n := copy(b, in.unread)
		in.unread = in.unread[n:]
		return n, nil
	case len(in.recorded) >= maxHeaderBytes:
		return 0, bufio.ErrTooLong
	case !in.due.IsZero():
		_ = in.Conn.SetReadDeadline(in.due) // only now, because an earlier timer may wake a thread
	}
	n, err := in.readConn(b)
	if in.recorded != nil {
		in.recorded = append(in.recorded, b[:n]...)
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		in.hangUp()
	}
	return n, err
}

func (in *directInput) readConn(b []byte) (int, error) {
	if in.await != nil {
		return in.await(b)
	}
	return in.Conn.Read(b)
}

// readOrdinary reads the header of a request. Unless that is ordinary, it unreads it and returns nil.
func (in *directInput) readOrdinary() *http.Request {
	in.due = time.Now().Add(readTimeout)
	buffered, _ := in.buffer.Peek(in.buffer.Buffered())
	in.recorded = append([]byte{}, buffered...)
	defer func() { in.recorded = nil }()
	r, err := http.ReadRequest(in.buffer)
	if err != nil || !isOrdinary(r) {
		in.unread = in.recorded
		return nil
	}
	return r
}

// isOrdinary reports whether http.Server would pass r to its handler and do nothing of its own.
func isOrdinary(r *http.Request) bool {
	switch {
	case r.Proto != "HTTP/1.1": // other versions have their own rules for keep-alive and chunks
		return false
	case r.Method == http.MethodHead: // http.Server discards the body of the response
		return false
	case r.Header["Expect"] != nil: // it sends 100 Continue, or rejects the expectation
		return false
	case !strings.HasPrefix(r.RequestURI, "/"): // it answers OPTIONS *, and a full URL hides Host
		return false
	case r.Host == "": // it rejects a missing Host, but not an empty one
		return false
	case !httpguts.ValidHostHeader(r.Host): // it rejects the request
		return false
	case r.ContentLength < 0: // it drains a chunked body, or closes if that is malformed
		return false
	case r.ContentLength > maxBodyBytes: // it closes gently instead of draining that much
		return false
	case r.Header["Upgrade"] != nil: // only it lets the handler take over the connection
		return false
	case hasConnectionOptions(r): // it finds "close" in spellings that the parser does not
		return false
	}
	for name := range r.Header { // it rejects bad names; the parser has checked the values
		if !httpguts.ValidHeaderFieldName(name) {
			return false
		}
	}
	return true
}

// hasConnectionOptions reports whether r keeps its connection open, but not in the usual way.
func hasConnectionOptions(r *http.Request) bool {
	options := r.Header.Get("Connection")
	return !r.Close && options != "" && !strings.EqualFold(options, "keep-alive")
}
