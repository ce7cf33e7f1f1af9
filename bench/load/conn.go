package load

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const handshakeTimeout = 10 * time.Second

// ErrTLS says that a TLS handshake has failed.
var ErrTLS = errors.New("TLS")

// conn is one authenticated connection that never blocks. out collects requests until flush.
type conn struct {
	index  int
	addr   string
	fd     int
	file   *os.File // keeps fd open
	secure *tls.Conn
	rest   []byte // the part of a reply whose end has not come
	out    []byte // requests
	wire   []byte // TLS: what they became
	full   bool   // the kernel takes no more, and will say when it does

	// Of a Crowd.
	line    line
	node    int32 // number of addr
	dirty   bool  // in Crowd.dirty
	leaving bool  // to another leader, when its line is empty

	unacknowledged int           // resumable acquires without a first reply
	resent         time.Duration // when an acquire was last re-sent on it
}

// connect connects to the i-th address, or to the next that is not down, and notes which are.
func (t *Target) connect(i int, down map[string]error) (c *conn, err error) {
	for next := range 1 + len(t.Others) {
		addr := t.address(i + next)
		if err = down[addr]; err != nil {
			continue
		}
		c, err = connect(context.Background(), *t, addr)
		silent := errors.Is(err, os.ErrDeadlineExceeded)
		if err == nil || (errors.Is(err, ErrRefused) && !silent) {
			return c, err
		}
		down[addr] = err
	}
	return nil, err
}

// connect opens a connection and authenticates on it, within handshakeTimeout. ctx can end the attempt, but not the connection.
func connect(ctx context.Context, t Target, addr string) (*conn, error) {
	dialer := net.Dialer{Timeout: handshakeTimeout}
	stream, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer stream.Close() // the connection goes on by a descriptor of its own
	stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
	defer stop()
	_ = stream.SetDeadline(time.Now().Add(handshakeTimeout))
	c := &conn{addr: addr, line: line{first: none, last: none, fresh: none}}
	speak := stream
	socket := &socket{Conn: stream, c: c}
	if t.TLS != nil {
		settings := t.TLS.Clone()
		if settings.ServerName == "" {
			settings.ServerName, _, _ = net.SplitHostPort(addr)
		}
		c.secure = tls.Client(socket, settings)
		if err := c.secure.Handshake(); err != nil {
			return nil, fmt.Errorf("%w with %s: %w", ErrTLS, addr, err)
		}
		speak = c.secure
	}
	greet := t.Greet
	if greet == nil {
		greet = func(stream net.Conn) error { return login(stream, t.Token) }
	}
	if err := greet(speak); err != nil {
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	if c.file, err = duplicate(stream.(*net.TCPConn)); err != nil {
		return nil, err
	}
	c.fd, socket.Conn = int(c.file.Fd()), nil
	return c, unix.SetNonblock(c.fd, true)
}

// duplicate returns a blocking descriptor of stream. Unlike that of stream.File, it is unknown to Go's own
// poller, which would wake a second thread for every reply.
func duplicate(stream *net.TCPConn) (*os.File, error) {
	polled, err := stream.File()
	if err != nil {
		return nil, err
	}
	defer polled.Close()
	// Fd makes the socket blocking, and os.NewFile polls only nonblocking ones.
	fd, err := unix.FcntlInt(polled.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	return os.NewFile(uintptr(fd), polled.Name()), nil
}

// login answers the challenge. A right answer is not acknowledged.
func login(stream net.Conn, token []byte) error {
	var line [64]byte
	n := 0
	for n == 0 || line[n-1] != '\n' {
		m, err := stream.Read(line[n:])
		if err != nil {
			return fmt.Errorf("%w: no challenge: %w", ErrRefused, err)
		}
		if n += m; n == len(line) {
			return fmt.Errorf("%w: challenge %q", ErrRefused, line[:n])
		}
	}
	answer, err := frames.AppendAnswer(nil, line[:n-1], token)
	if err != nil {
		return fmt.Errorf("%w: %q", err, line[:n])
	}
	_, err = stream.Write(answer)
	return err
}

func (c *conn) close() { _ = c.file.Close() }

// socket is what TLS reads from and writes to: the stream during the handshake, and then the descriptor, without ever blocking.
type socket struct {
	net.Conn
	c *conn
}

// errLater is what Read returns while there is nothing to read. crypto/tls keeps a connection usable after a net.Error that calls
// itself temporary, and only if it is not wrapped.
type errLater struct{}

func (errLater) Error() string   { return "load: nothing to read now" }
func (errLater) Timeout() bool   { return true }
func (errLater) Temporary() bool { return true }

// Read is called by crypto/tls.
func (s *socket) Read(b []byte) (int, error) {
	if s.Conn != nil {
		return s.Conn.Read(b)
	}
	return s.c.readRaw(b)
}

// Write is called by crypto/tls.
func (s *socket) Write(b []byte) (int, error) {
	if s.Conn != nil {
		return s.Conn.Write(b)
	}
	s.c.wire = append(s.c.wire, b...)
	return len(b), nil
}

func (c *conn) readRaw(b []byte) (int, error) {
	n, err := unix.Read(c.fd, b)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return 0, errLater{}
	case err != nil:
		return 0, os.NewSyscallError("read", err)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// read reads what is there; errLater: nothing.
func (c *conn) read(b []byte) (int, error) {
	if c.secure != nil {
		return c.secure.Read(b)
	}
	return c.readRaw(b)
}

// flush sends what out holds, as far as the kernel takes it. The rest follows when the kernel says that there is room.
func (c *conn) flush(r *readiness) error {
	pending := &c.out
	if c.secure != nil {
		if len(c.out) > 0 {
			if _, err := c.secure.Write(c.out); err != nil {
				return err
			}
			c.out = c.out[:0]
		}
		pending = &c.wire
	}
	if c.full || len(*pending) == 0 {
		return nil
	}
	sent := 0
	for sent < len(*pending) {
		n, err := unix.Write(c.fd, (*pending)[sent:])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if errors.Is(err, unix.EAGAIN) {
			c.full = true
			break
		}
		if err != nil {
			return os.NewSyscallError("write", err)
		}
		sent += n
	}
	*pending = append((*pending)[:0], (*pending)[sent:]...)
	if c.full {
		return r.wantWrite(c.fd, int32(c.index), true)
	}
	return nil
}

// room continues a flush that the kernel had stopped.
func (c *conn) room(r *readiness) error {
	c.full = false
	if err := r.wantWrite(c.fd, int32(c.index), false); err != nil {
		return err
	}
	return c.flush(r)
}
