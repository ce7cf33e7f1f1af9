package gate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/connlimit"
)

const (
	maxHeaderBytes = 32 << 10
	headerTimeout  = 5 * time.Second
	// keepAliveTimeout outlasts the longest poll interval, and the idle timeouts of common front proxies.
	keepAliveTimeout = 130 * time.Second

	// A stopping gate waits up to drainTimeout for the shop's responses to forms and page loads, such as payments. Downloads,
	// streams and WebSockets get streamGrace, because they may never end.
	drainTimeout = 25 * time.Second
	streamGrace  = 2 * time.Second
	// lastRequestGrace is how long a stopping gate still takes one request on each open connection.
	lastRequestGrace = 250 * time.Millisecond

	maxMonitoringConnections = 64
)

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

// Serve serves until ctx ends. It then closes the room's socket, and waits up to 25 s for the requests in progress.
func (g *Gate) Serve(ctx context.Context, l Listeners) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	requests, abort := context.WithCancel(context.Background())
	defer abort()
	room := g.newServer(g)
	room.BaseContext = func(net.Listener) context.Context { return requests }
	room.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	room.ConnState = func(c net.Conn, state http.ConnState) {
		c.(*clientConn).track(state)
		l.Room.Track(c, state)
	}
	monitoring := g.newServer(g.monitoring())
	monitoring.ConnState = l.Monitoring.Track
	monitoring.ReadTimeout, monitoring.WriteTimeout = headerTimeout, stallTimeout

	stopRoot := g.root.start(ctx)
	defer stopRoot()
	var running sync.WaitGroup
	failures := make(chan error, 2)                                          // one for each server
	running.Go(func() { failures <- room.Serve(clientListener{l.Room, g}) }) // until Shutdown
	running.Go(func() { failures <- monitoring.Serve(l.Monitoring) })        // until Close
	running.Go(func() { g.watchLag(ctx) })                                   // until ctx ends
	running.Go(func() { g.watchFileLimit(ctx, l.Room) })                     // until ctx ends
	var err error
	select {
	case <-ctx.Done():
	case err = <-failures:
		cancel(err)
	}

	g.stop(room, l.Room, abort)
	err = errors.Join(err, monitoring.Close())
	running.Wait()
	return err
}

func (g *Gate) watchLag(ctx context.Context) {
	err := g.lag.Watch(ctx)
	if err != nil {
		g.cfg.Log.Warn("the gate cannot tell whether it is behind", "error", err)
	}
}

// isLeaving reports whether balancers should send the gate no more requests.
func (c *common) isLeaving() bool {
	select {
	case <-c.leaving:
		return true
	default:
		return c.draining.Err() != nil
	}
}

// stop aborts the last requests before it closes their connections, so that each gets a response. A browser repeats a POST whose
// connection closes without one.
func (g *Gate) stop(room *http.Server, listener *connlimit.Listener, abort context.CancelFunc) {
	g.cfg.Log.Info("stopping; finishing the requests in progress")
	g.drain()
	listener.Drain(lastRequestGrace)
	timeout := time.AfterFunc(g.cfg.timeouts.drain, func() {
		g.cfg.Log.Warn("closing requests that are still in progress", "after", g.cfg.timeouts.drain)
		abort()
	})
	defer timeout.Stop()
	patience, cancel := context.WithTimeout(context.Background(), g.cfg.timeouts.drain+streamGrace)
	defer cancel()
	if errors.Is(room.Shutdown(patience), context.DeadlineExceeded) {
		_ = room.Close() // Shutdown has closed the listener
		return
	}
	g.server.Wait()
}

func (g *Gate) newServer(handler http.Handler) *http.Server {
	return &http.Server{
		Handler:                      handler,
		MaxHeaderBytes:               maxHeaderBytes,
		ReadHeaderTimeout:            headerTimeout,
		IdleTimeout:                  keepAliveTimeout,
		DisableGeneralOptionsHandler: true, // it would wait for a body
		ErrorLog:                     slog.NewLogLogger(g.cfg.Log.Handler(), slog.LevelWarn),
	}
}
