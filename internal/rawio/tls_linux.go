package rawio

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
)

// lookAheadBytes bounds the unread data behind which ClosedByAlert finds an alert.
const lookAheadBytes = 32 << 10

// tlsConn is a TLS connection whose Read waits outside crypto/tls. A Read that waited inside would
// hold its lock, and only that goroutine could learn of an alert, whenever it is scheduled.
//
// This relies on behavior that crypto/tls does not document: it keeps a partial record, and stays
// usable, after a read error whose deprecated Temporary method returns true, as that of EAGAIN does.
// If a Go release changes that, the tests of TLS fail.
type tlsConn struct {
	*tls.Conn // its Read fails with EAGAIN instead of waiting
	socket    syscall.RawConn

	mu    sync.Mutex   // keeps the data in order
	ahead bytes.Buffer // what ClosedByAlert has read
}

// WrapTLS returns a connection that replaces c and supports ClosedByAlert. The handshake must have
// ended. It returns c itself unless c runs on a TCP connection from Wrap.
func WrapTLS(c *tls.Conn) net.Conn {
	raw, ok := c.NetConn().(*rawConn)
	if !ok {
		return c
	}
	raw.pollRead = raw.tryOnce
	return &tlsConn{Conn: c, socket: raw.socket}
}

// ClosedByAlert reports whether the input that has reached c ends its TLS session. It does not wait
// for input, and keeps any data for the next Read. It may be called while a Read waits, but that
// Read may then go on waiting. It reports false unless c is from WrapTLS.
func ClosedByAlert(c net.Conn) bool {
	secured, ok := c.(*tlsConn)
	if !ok {
		return false
	}
	secured.mu.Lock()
	defer secured.mu.Unlock()
	room := lookAheadBytes - secured.ahead.Len()
	_, err := io.CopyN(&secured.ahead, secured.Conn, int64(room)) // crypto/tls repeats a final error
	return err != nil && !errors.Is(err, syscall.EAGAIN)
}

// Read implements net.Conn.
func (c *tlsConn) Read(b []byte) (n int, err error) {
	interrupted := c.socket.Read(func(uintptr) (finished bool) {
		n, err = c.readArrived(b)
		return !errors.Is(err, syscall.EAGAIN)
	})
	if interrupted != nil {
		return 0, interrupted
	}
	return n, err
}

// readArrived returns EAGAIN if there is no data yet.
func (c *tlsConn) readArrived(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ahead.Len() > 0 {
		return c.ahead.Read(b)
	}
	n, err := c.Conn.Read(b)
	if n > 0 { // an error is about the next record, and the next Read meets it again
		return n, nil
	}
	return 0, err
}
