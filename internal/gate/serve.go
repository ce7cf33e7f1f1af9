package gate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/connlimit"
)

const (
	maxHeaderBytes = 32 << 10
	headerTimeout  = 5 * time.Second
	// keepAliveTimeout outlasts the longest poll interval, and the idle timeouts of common front proxies.
	keepAliveTimeout = 130 * time.Second
	// drainTimeout is how long a stopping gate waits for requests in progress, such as payments.
	drainTimeout = 25 * time.Second

	maxMonitoringConnections = 64
	// spareDescriptors are kept for listeners, monitoring and idle connections.
	spareDescriptors = 256
)

// connectionLimit lowers wanted to what the process can open. A browser's connection may need a second, to the shop or the server.
func connectionLimit(wanted int) int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return wanted
	}
	descriptors := int(min(files.Cur, math.MaxInt32))
	usable := max(descriptors-spareDescriptors, spareDescriptors)
	return min(wanted, usable/2)
}

// allowance bounds how many requests of one kind are in progress.
type allowance struct {
	limit int64
	used  atomic.Int64
}

func share(connections, divisor int) int64 { return int64(max(1, connections/divisor)) }

func (a *allowance) take() bool {
	if a.used.Add(1) > a.limit {
		a.release()
		return false
	}
	return true
}

func (a *allowance) release() { a.used.Add(-1) }

// Listeners are the two sockets of a gate.
type Listeners struct{ Room, Monitoring *connlimit.Listener }

// Listen opens the gate's sockets. Serve closes them.
func (g *Gate) Listen(room, monitoring string) (l Listeners, err error) {
	l.Room, err = connlimit.Listen(room, g.cfg.MaxConnections)
	if err != nil {
		return l, fmt.Errorf("--listen: %w", err)
	}
	l.Monitoring, err = connlimit.Listen(monitoring, maxMonitoringConnections)
	if err != nil {
		l.Room.Close()
		return l, fmt.Errorf("--metrics: %w", err)
	}
	return l, nil
}

// Serve serves until ctx ends, and then waits up to 25 s for the requests in progress.
func (g *Gate) Serve(ctx context.Context, l Listeners) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	room := g.newServer(g, l.Room)
	monitoring := g.newServer(g.monitoring(), l.Monitoring)
	monitoring.ReadTimeout, monitoring.WriteTimeout = headerTimeout, writeTimeout

	var running sync.WaitGroup
	failures := make(chan error, 2)                                        // one for each server
	running.Go(func() { failures <- room.Serve(timeoutListener{l.Room}) }) // until Shutdown
	running.Go(func() { failures <- monitoring.Serve(l.Monitoring) })      // until Close
	if g.cfg.Mode == Enforce {
		running.Go(func() { g.room.watch(ctx) }) // until ctx ends
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-failures:
		cancel(err)
	}

	g.cfg.Log.Info("stopping; finishing the requests in progress")
	g.room.drain()
	patience, stop := context.WithTimeout(context.Background(), drainTimeout)
	defer stop()
	if room.Shutdown(patience) == nil {
		g.room.visits.calls.Wait()
	} else {
		g.cfg.Log.Warn("closing requests that are still in progress", "after", drainTimeout)
		_ = room.Close() // Shutdown has closed the listener
	}
	err = errors.Join(err, monitoring.Close())
	running.Wait()
	return err
}

func (g *Gate) newServer(handler http.Handler, l *connlimit.Listener) *http.Server {
	return &http.Server{
		Handler:                      handler,
		ConnState:                    l.Track,
		MaxHeaderBytes:               maxHeaderBytes,
		ReadHeaderTimeout:            headerTimeout,
		IdleTimeout:                  keepAliveTimeout,
		DisableGeneralOptionsHandler: true, // it would wait for a body
		ErrorLog:                     slog.NewLogLogger(g.cfg.Log.Handler(), slog.LevelWarn),
	}
}

// timeoutListener makes connections that answer a slow request with 408. net/http alone closes them in silence.
type timeoutListener struct{ net.Listener }

// Accept implements net.Listener.
func (l timeoutListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &timeoutConn{TCPConn: c.(*net.TCPConn)}, nil
}

type timeoutConn struct {
	*net.TCPConn
	unanswered atomic.Bool // bytes have arrived since the last write
	timedOut   atomic.Bool // in the last read
}

// NetConn returns the connection that connlimit knows.
func (c *timeoutConn) NetConn() net.Conn { return c.TCPConn }

// Read implements net.Conn.
func (c *timeoutConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	if n > 0 {
		c.unanswered.Store(true)
	}
	c.timedOut.Store(errors.Is(err, os.ErrDeadlineExceeded))
	return n, err
}

// Write implements net.Conn.
func (c *timeoutConn) Write(b []byte) (int, error) {
	c.unanswered.Store(false)
	return c.TCPConn.Write(b)
}

// Close implements net.Conn.
func (c *timeoutConn) Close() error {
	if c.unanswered.Load() && c.timedOut.Load() {
		_ = c.SetWriteDeadline(time.Now().Add(discardTimeout))
		_, _ = io.WriteString(c, "HTTP/1.1 408 Request Timeout\r\nCache-Control: no-store\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
	}
	return c.TCPConn.Close()
}
