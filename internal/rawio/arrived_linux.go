package rawio

import (
	"errors"
	"net"
	"syscall"
)

// ReadArrived is Read without waiting, and without a deadline: it returns 0 and no error if no input has arrived. It must not be
// called while a Read waits. It reads nothing unless c is from Wrap or WrapTLS.
func ReadArrived(c net.Conn, b []byte) (int, error) {
	switch c := c.(type) {
	case *rawConn:
		return c.readArrived(b)
	case *tlsConn:
		n, err := c.readArrived(b)
		if errors.Is(err, syscall.EAGAIN) {
			return 0, nil
		}
		return n, err
	}
	return 0, nil
}

// ReadsArrived reports whether ReadArrived can read from c.
func ReadsArrived(c net.Conn) bool {
	switch c.(type) {
	case *rawConn, *tlsConn:
		return true
	}
	return false
}

func (c *rawConn) readArrived(b []byte) (int, error) {
	t := &c.in
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf, t.n, t.errno = b, 0, 0
	err := c.socket.Control(t.tryAnyway)
	t.buf = nil
	if err == nil && t.errno == syscall.EAGAIN {
		return 0, nil
	}
	return endOfInput(t.n, t.failure("read", err), b)
}
