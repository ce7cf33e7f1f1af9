package gate

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/connlimit"
)

// pipeListener accepts pipes, which work in virtual time.
type pipeListener struct {
	net.Listener
	pipes chan net.Conn
	close func()
}

func (l pipeListener) Accept() (net.Conn, error) {
	conn, open := <-l.pipes
	if !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (l pipeListener) Close() error {
	l.close()
	return nil
}

// acceptOnly replaces the socket of l with a listener that has one connection waiting.
func acceptOnly(t *testing.T, l *connlimit.Listener, conn net.Conn) {
	must(t, l.Close())
	pipes := make(chan net.Conn, 1) // for conn
	pipes <- conn
	l.Listener = pipeListener{l.Listener, pipes, sync.OnceFunc(func() { close(pipes) })}
}

func listeningGate(t *testing.T) (*Gate, Listeners) {
	g, err := New(Config{Mode: Off, Log: slog.New(slog.DiscardHandler)}, nil)
	must(t, err)
	l, err := g.Listen("127.0.0.1:0", "127.0.0.1:0")
	must(t, err)
	return g, l
}

// inVirtualTime gives f a connection to a room. It cannot use Serve, which reads from a real pipe.
func inVirtualTime(t *testing.T, f func(*testing.T, net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		g, l := listeningGate(t)
		must(t, l.Monitoring.Close())
		near, far := net.Pipe()
		defer near.Close()
		must(t, near.SetDeadline(time.Now().Add(time.Hour)))
		acceptOnly(t, l.Room, far)
		server := g.newServer(g)
		server.ConnState = func(c net.Conn, state http.ConnState) { c.(*clientConn).track(state) }
		defer server.Close()
		go server.Serve(clientListener{l.Room, g}) // ends with Close
		f(t, near)
	})
}

const healthRequest = "GET " + healthRoute + " HTTP/1.1\r\nHost: shop\r\n"

func TestASilentClientIsDroppedBeforeAndBetweenRequests(t *testing.T) {
	for sent, limit := range map[string]time.Duration{"": headerTimeout, healthRequest + "\r\n": keepAliveTimeout} {
		inVirtualTime(t, func(t *testing.T, conn net.Conn) {
			began := time.Now()
			if sent != "" {
				io.WriteString(conn, sent)
			}
			io.Copy(io.Discard, conn)
			equal(t, "time until the close after "+sent, time.Since(began), limit)
		})
	}
}

func TestAClientThatDoesNotReadTheGatesOwnResponseIsDropped(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, conn net.Conn) {
		io.WriteString(conn, healthRequest+"\r\n")
		time.Sleep(stallTimeout + 2*stallProbe)
		_, err := conn.Read(make([]byte, 1))
		equal(t, "the read", err, io.EOF)
	})
}

// watchedConn notes whether its latest deadlines set a limit.
type watchedConn struct {
	net.Conn
	limitsReads, limitsWrites atomic.Bool
}

func (c *watchedConn) SetReadDeadline(t time.Time) error {
	c.limitsReads.Store(!t.IsZero())
	return nil
}

func (c *watchedConn) SetWriteDeadline(t time.Time) error {
	c.limitsWrites.Store(!t.IsZero())
	return nil
}

func TestMonitoringLimitsTheTimeForABodyAndItsResponse(t *testing.T) {
	g, l := listeningGate(t)
	near, far := net.Pipe()
	watched := &watchedConn{Conn: far}
	acceptOnly(t, l.Monitoring, watched)
	served := make(chan error)
	go func() { served <- g.Serve(t.Context(), l) }() // ends with the test
	t.Cleanup(func() { must(t, errors.Join(near.Close(), <-served)) })

	// A pipe has no buffer, so the second write returns only once the server reads the body.
	for _, part := range []string{healthRequest + "Content-Length: 9\r\n\r\n", "x"} {
		_, err := io.WriteString(near, part)
		must(t, err)
	}
	equal(t, "the body has a limit", watched.limitsReads.Load(), true)
	equal(t, "the response has a limit", watched.limitsWrites.Load(), true)
}
