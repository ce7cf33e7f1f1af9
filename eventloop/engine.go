// Package eventloop is the client side of the server: it accepts connections on gnet event loops, authenticates them,
// cuts what arrives into requests for a Host and writes the Host's replies in batches. It is the only importer of gnet.
//
// It decides everything that concerns a connection as such: handshake and TLS, time limits, back-pressure, the cap on
// connections, how one is closed. It does not know what a lock is, what a reply means (but that a grant that was never
// handed to the socket layer must be given back), or which node leads.
//
// A session is one connection. It belongs to one loop for its life, and all its state is touched on that loop alone. There
// is no goroutine for a session, except while its TLS handshake runs. Four rules hold everywhere:
//
//   - Nothing is written to a connection after gnet's OnClose: its descriptor may be another client's by then.
//   - What was given to Conn.Write counts as delivered for ever: gnet calls OnClose first and flushes its buffer after it.
//   - What arrives is always consumed whole; what cannot be decoded yet is kept here, within a bound.
//   - Host is called on the session's loop, and Host.Flush ends every run of calls.
package eventloop

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/penalty"
)

// Listener is one client port and the wire spoken on it.
type Listener struct {
	Addr string // host:port, port never 0
	Wire codec.Wire
}

// Config is what Start needs. Only MaxConnections and Host must be set.
type Config struct {
	Listeners []Listener
	// Loops is the number of event loops; 0: one on up to two cores, else two. Outside Linux it is 1.
	Loops int
	// MaxConnections counts the connections of all listeners. It is lowered, with a line in the log, to what the
	// descriptor limit allows.
	MaxConnections int
	// ReadBufferBytes is the most that is read from one connection at a time; 0: 64 KiB.
	ReadBufferBytes int
	// BusyPoll lets a loop poll briefly for the next request of a lone, fast client, or of a hot key's next holder, instead of
	// sleeping. It has no effect on one core, or outside Linux.
	BusyPoll bool
	// Clients are those who may connect; none: an open server. See SetClients.
	Clients []Client
	// TLS is nil for plain TCP. Certificates are swapped through its GetCertificate or GetConfigForClient. Set
	// DynamicRecordSizingDisabled: replies already come in batches.
	TLS *tls.Config
	// Identity is what wire 3's hello tells; ok false: such a connection is closed without a byte. Called on any loop.
	// nil: a single node with a zero fingerprint.
	Identity func() (mode, slot uint8, fingerprint [32]byte, ok bool)
	// Hello answers codec.HelloRequest. It is called on any loop and must not block. nil: the request goes to the Host.
	Hello func() codec.Hello
	// Mistaken hears of clients of another wire than their port's, once a minute and address at most. Called on any loop.
	Mistaken func(from netip.Addr, port, client codec.Wire) // nil: nobody hears of them
	Log      *slog.Logger                                   // nil: slog.Default()
	Host     Host
}

// ErrConfig is a Config that cannot be started.
var ErrConfig = errors.New("eventloop: bad configuration")

// ErrEnded is Err's value when gnet ended without saying why.
var ErrEnded = errors.New("eventloop: the engine ended by itself")

// Engine is a running set of loops. All its methods may be called from any goroutine.
type Engine struct {
	cfg       Config
	log       *slog.Logger
	base      time.Time // time.Durations called now count from here
	ports     []*port
	loops     []*loop // written before Start returns
	gnet      *gnet.Client
	acceptors sync.WaitGroup
	stop      func() // has run end the loops

	clients   atomic.Pointer[clients]
	notice    atomic.Pointer[notice]
	penalties *penalty.Book // counts every failed answer
	guesses   *penalty.Book // counts only those that may be guesses
	failures  *penalty.Log
	lobby     lobby
	handshake chan struct{} // a place for each TLS handshake that computes at a time

	refusing  atomic.Bool
	finishing atomic.Bool
	finish    sync.Once
	ended     chan struct{} // closed when gnet has returned
	done      chan struct{} // closed when it did so by itself
	err       error         // written before ended is closed
	n         counters

	helloChanges atomic.Uint32
}

// Start binds all listeners and returns once every loop accepts. Connections may be served, and Host called, before it
// has returned. The error wraps what binding failed with.
func Start(cfg Config) (*Engine, error) {
	if cfg.Host == nil || cfg.MaxConnections < 1 || cfg.Loops < 0 || cfg.Loops > maxLoops {
		return nil, ErrConfig
	}
	cfg.Loops = PlannedLoops(cfg.Loops)
	cfg.BusyPoll = cfg.BusyPoll && cores > 1
	if cfg.ReadBufferBytes == 0 {
		cfg.ReadBufferBytes = readBufferBytes
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	e := &Engine{
		cfg: cfg, log: cfg.Log, base: time.Now(),
		penalties: penalty.NewBook(),
		guesses:   penalty.NewBook(),
		failures:  penalty.NewFailureLog(cfg.Log, listenerName),
		// Handshakes are computation: as many at a time as there are loops leave the loops half of the machine.
		handshake: make(chan struct{}, cfg.Loops),
		ended:     make(chan struct{}), done: make(chan struct{}),
	}
	e.clients.Store(newClients(cfg.Clients, cfg.Log))
	if err := e.listen(); err != nil {
		return nil, err
	}
	most := connectionCap(cfg.MaxConnections, cfg.Loops*loopFiles+len(e.ports)*acceptFiles)
	e.lobby.limit.Store(int64(most))
	if err := e.startLoops(); err != nil {
		e.closePorts()
		return nil, fmt.Errorf("eventloop: start: %w", err)
	}
	for _, p := range e.ports {
		e.acceptors.Go(func() { e.accept(p) }) // ends with closePorts
	}
	if most < cfg.MaxConnections {
		e.log.Warn("the open file limit is too low for MAX_CONNECTIONS; raise ulimit -n or LimitNOFILE", "configured", cfg.MaxConnections, "cap", most)
	}
	return e, nil
}

// startLoops runs gnet without listeners, which it calls a client.
func (e *Engine) startLoops() (err error) {
	for i := range e.cfg.Loops {
		e.loops = append(e.loops, newLoop(e, i))
	}
	stopped := make(chan struct{})
	e.stop = sync.OnceFunc(func() { close(stopped) })
	e.gnet, err = gnet.NewClient(&callbacks{e: e},
		gnet.WithNumEventLoop(e.cfg.Loops),
		gnet.WithReadBufferCap(e.cfg.ReadBufferBytes),
		gnet.WithTCPNoDelay(gnet.TCPDelay), // leaves TCP_NODELAY on, as package net has set it; gnet leaks the descriptor if setting it fails
		gnet.WithLogger(gnetLog{e.log}),
		gnet.WithTicker(true),
	)
	if err != nil {
		return err
	}
	if err := e.gnet.Start(); err != nil {
		return err
	}
	go e.run(stopped) // ends after stop, which Finish calls, and any loop that fails
	for _, l := range e.loops {
		if err := l.fitDoorbell(); err != nil || !l.ready.Load() {
			e.stop()
			<-e.ended
			return cmp.Or(err, ErrEnded)
		}
	}
	return nil
}

func (e *Engine) run(stopped <-chan struct{}) {
	<-stopped
	e.closePorts()
	e.err = cmp.Or(e.gnet.Stop(), ErrEnded)
	for _, l := range e.loops {
		_ = l.turns.doorbell.Close()
	}
	close(e.ended)
	if !e.finishing.Load() {
		close(e.done)
	}
}

// Loops is the number of loops; sessions name them 0..Loops()-1.
func (e *Engine) Loops() int { return len(e.loops) }

// Kick says that replies, or room for requests, wait for a loop. It costs one atomic load while an earlier kick is pending.
func (e *Engine) Kick(loop int) { e.loops[loop].kick() }

// Refuse makes every new connection be closed at once. It cannot be undone.
func (e *Engine) Refuse() { e.refusing.Store(true) }

// Finish says goodbye to the authenticated connections (codec.Stopping, after the replies that are due now), closes the
// others without a byte, waits for the peers to take what is due, 1 s at most or until ctx ends, and stops the loops. Host
// gets Disconnected for every session, unless ctx ends first. The engine has ended when it returns. The error is ctx's, or
// that of an engine which had ended by itself.
func (e *Engine) Finish(ctx context.Context) error {
	var err error
	e.finish.Do(func() { err = e.finishOnce(ctx) })
	return err
}

func (e *Engine) finishOnce(ctx context.Context) error {
	e.refusing.Store(true)
	e.finishing.Store(true)
	e.onLoops(func(l *loop) {
		l.writeReplies()
		for _, s := range l.sessions() {
			if s.state == authenticated || s.state == faulted {
				out, _ := s.wire.AppendReply(nil, &codec.Reply{Kind: codec.Stopping})
				s.end(out)
			} else if s.state < lingering {
				s.drop()
			}
		}
	})
	left := time.NewTimer(lingerTimeout + 2*tickPeriod)
	defer left.Stop()
	look := time.NewTicker(stallPoll)
	defer look.Stop()
	var err error
wait:
	for e.n.live.Load() > 0 {
		select {
		case <-look.C:
		case <-left.C:
			break wait
		case <-ctx.Done():
			err = ctx.Err()
			break wait
		case <-e.ended:
			break wait
		}
	}
	e.closePorts()
	go func() { // ends with the acceptors, each of which needs a running loop to finish its last connection
		e.acceptors.Wait()
		e.stop()
	}()
	<-e.ended
	return errors.Join(err, e.Err())
}

// Done is closed when the engine has ended though nobody called Finish: nothing serves any more.
func (e *Engine) Done() <-chan struct{} { return e.done }

// Err says why the engine ended; nil while it runs, and after Finish.
func (e *Engine) Err() error {
	select {
	case <-e.done:
		return e.err
	default:
		return nil
	}
}

// onLoops runs f on every loop, soon.
func (e *Engine) onLoops(f func(*loop)) {
	for _, l := range e.loops {
		_ = l.el.Execute(context.Background(), gnet.RunnableFunc(func(context.Context) error {
			l.enter()
			f(l)
			l.leave()
			return nil
		}))
	}
}

// now is the time on the engine's clock, which only rises.
func (e *Engine) now() time.Duration { return time.Since(e.base) }
