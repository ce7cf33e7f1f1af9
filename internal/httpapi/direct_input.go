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

// wire is the input of a direct connection. It records each header, for http.Server to read again.
type wire struct {
	net.Conn
	in               *bufio.Reader   // of this wire
	connected        context.Context // ends when a read finds that the caller has left
	hangUp           context.CancelFunc
	due              time.Time // unless zero, overrides the read deadline
	recording        bool
	recorded, unread []byte
}

func newWire(conn net.Conn) *wire {
	w := &wire{Conn: conn}
	w.in = bufio.NewReader(w)
	w.connected, w.hangUp = context.WithCancel(withSocket(context.Background(), conn))
	return w
}

func (w *wire) NetConn() net.Conn { return w.Conn }
func (w *wire) CloseWrite() error { return w.Conn.(interface{ CloseWrite() error }).CloseWrite() }

// SetReadDeadline with the zero time also clears due. Both ways call it when a request has been read.
func (w *wire) SetReadDeadline(t time.Time) error {
	if t.IsZero() && !w.due.IsZero() { // once it is zero, another goroutine may be reading it
		w.due = t
	}
	return w.Conn.SetReadDeadline(t)
}

func (w *wire) Read(b []byte) (int, error) {
	switch {
	case len(w.unread) > 0:
		n := copy(b, w.unread)
		w.unread = w.unread[n:]
		return n, nil
	case w.recording && len(w.recorded) >= maxHeaderBytes:
		return 0, bufio.ErrTooLong
	case !w.due.IsZero():
		_ = w.Conn.SetReadDeadline(w.due) // only now, because an earlier timer may wake a thread
	}
	n, err := w.Conn.Read(b)
	if w.recording {
		w.recorded = append(w.recorded, b[:n]...)
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		w.hangUp()
	}
	return n, err
}

// readOrdinary reads the header of a request. Unless that is ordinary, it unreads it and returns nil.
func (w *wire) readOrdinary() *http.Request {
	w.due = time.Now().Add(readTimeout)
	buffered, _ := w.in.Peek(w.in.Buffered())
	w.recorded = append(w.recorded[:0], buffered...)
	w.recording = true
	r, err := http.ReadRequest(w.in)
	w.recording = false
	if err != nil || !isOrdinary(r) {
		w.unread = w.recorded
		return nil
	}
	return r
}

// isOrdinary reports whether http.Server would pass r to its handler and do nothing of its own.
func isOrdinary(r *http.Request) bool {
	connection := r.Header.Get("Connection")
	switch {
	case r.Proto != "HTTP/1.1", r.Method == http.MethodHead, r.Header["Expect"] != nil,
		!strings.HasPrefix(r.RequestURI, "/"), r.Host == "", !httpguts.ValidHostHeader(r.Host),
		r.ContentLength < 0, r.ContentLength > maxBodyBytes,
		!r.Close && connection != "" && !strings.EqualFold(connection, "keep-alive"):
		return false
	}
	for name := range r.Header { // the parser has checked their values
		if !httpguts.ValidHeaderFieldName(name) {
			return false
		}
	}
	return true
}
