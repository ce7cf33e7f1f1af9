package gate

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/connlimit"
	"github.com/ticketing-go/ticketing/internal/rawio"
)

const (
	// maxHeaderLines bounds the memory of a request, in which a short line costs twenty times its size.
	maxHeaderLines = 128
	// stallTimeout is how long a client may send none of its body, or accept none of what is written to it. Waiting for the shop
	// or on a quiet WebSocket is no stall.
	stallTimeout = 30 * time.Second
	// stallProbe is how often a blocked write is tried again. The kernel wakes it only when much of its buffer is free, which
	// would make a slow reader look stalled.
	stallProbe = time.Second
)

var errRejected = errors.New("the request was rejected")

// connKey is the context key of a request's *clientConn.
type connKey struct{}

type clientListener struct {
	*connlimit.Listener
	gate *Gate
}

// Accept implements net.Listener.
func (l clientListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &clientConn{Conn: rawio.Wrap(c), gate: l.gate, listener: l.Listener}, nil
}

// clientConn applies the limits that net/http lacks. It hides the ReadFrom of a TCP connection, which would bypass Write.
type clientConn struct {
	net.Conn
	gate     *Gate
	listener *connlimit.Listener

	serving atomic.Bool // a request's header is complete, so the shop may have seen it

	// These describe a header that is still arriving. Only the connection's own goroutine changes them.
	begun    bool
	lines    int
	rejected bool

	exempted bool // see exempt; only the connection's own goroutine uses it
}

// NetConn returns the connection that connlimit knows.
func (c *clientConn) NetConn() net.Conn { return c.Conn }

// CloseWrite closes the sending side.
func (c *clientConn) CloseWrite() error { return connlimit.Socket(c).(*net.TCPConn).CloseWrite() }

func (c *clientConn) track(state http.ConnState) {
	switch state {
	case http.StateActive:
		c.serving.Store(true)
	case http.StateIdle:
		c.begun, c.lines = false, 0
		c.serving.Store(false)
		if c.exempted {
			c.Close()
		}
	}
}

// exempt frees the connection's place in the listener. The connection is closed after the current request.
func (c *clientConn) exempt() {
	c.exempted = true
	c.listener.Track(c, http.StateHijacked)
}

// Read implements net.Conn. It answers a header that is too slow with 408, which net/http alone closes in silence.
func (c *clientConn) Read(b []byte) (int, error) {
	if c.serving.Load() {
		return c.Conn.Read(b)
	}
	// net/http reads again only while the header is incomplete, so the lines of earlier reads were all part of it.
	if c.lines > maxHeaderLines {
		return 0, c.reject(http.StatusRequestHeaderFieldsTooLarge)
	}
	n, err := c.Conn.Read(b)
	c.begun = c.begun || n > 0
	c.lines += bytes.Count(b[:n], []byte("\n"))
	if c.begun && errors.Is(err, os.ErrDeadlineExceeded) {
		return n, c.reject(http.StatusRequestTimeout)
	}
	return n, err
}

// reject sends the connection's last response, and returns an error on which net/http closes it.
func (c *clientConn) reject(status int) error {
	if !c.rejected {
		c.rejected = true
		fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nCache-Control: %s\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
			status, http.StatusText(status), neverStore)
		_ = c.CloseWrite() // the client has left
	}
	return &net.OpError{Op: "read", Err: errRejected}
}

// Write implements net.Conn. It fails once the client has stalled.
func (c *clientConn) Write(b []byte) (written int, err error) {
	now := time.Now()
	progress := now
	for {
		_ = c.SetWriteDeadline(now.Add(stallProbe)) // Write reports a closed connection
		n, err := c.Conn.Write(b[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		stalled := now.Sub(progress) // as of this attempt's start, so that a starved process blames no client
		now = time.Now()
		switch {
		case n > 0:
			progress = now
		case stalled >= c.gate.cfg.timeouts.stall, stalled >= stallProbe && c.gate.draining.Err() != nil:
			return written, err
		}
	}
}
