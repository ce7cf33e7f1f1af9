// Package clienttest provides an in-process Ticketing server for testing code that uses package client or reservation. It runs
// the daemon's lock table and HTTP API, so queues, leases, semaphores and fencing tokens behave as on a standalone node, but it
// links neither Raft nor the event loop.
//
//	func TestSoldOut(t *testing.T) {
//		server := clienttest.NewServer(t)
//		shop := NewShop(server.Broker())
//		server.FailNext("seat-12", client.ErrBusy)
//		...
//	}
//
// A test needs no sleep: Server.Advance moves the clock, and Server.Expire ends a lease. Clients connect in memory, so a test
// that calls neither Server.Addr nor Server.URL can also run in a testing/synctest bubble.
package clienttest

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// capacity is the limit of keys and of waiters. To test a full queue, use FailNext.
const capacity = 1 << 20

// Server is a standalone lock server that accepts any client token. It is safe for concurrent use.
type Server struct {
	tb      testing.TB
	started time.Time
	hello   codec.Hello
	running sync.WaitGroup

	mu       sync.Mutex
	table    *locktable.Table
	timer    *time.Timer // fires at the table's next deadline
	listener net.Listener
	conns    connections
	accepted int
	failures map[string][]error // by key, in order
	ignored  map[uint64]int     // acquires that are to end indeterminate, by owner: the cancellations seen
	closed   bool
	clock    clock
	sales    sales
}

// NewServer starts a server that stops when the test ends. Its fencing tokens start from the clock, as a new node's do, so they
// pass the fence of a database that earlier tests have used.
func NewServer(tb testing.TB) *Server {
	tb.Helper()
	s := &Server{
		tb: tb, started: time.Now(), conns: connections{}, failures: map[string][]error{}, ignored: map[uint64]int{},
		hello: codec.Hello{Capabilities: codec.CanResume | codec.CanKeySets, Sequence: rand.Uint64() | 1, Volatile: true, Leading: true},
	}
	limits := locktable.Limits{MaxKeys: capacity, MaxWaiters: capacity, MaxTotalWaiters: capacity, MaxRecords: 1, MaxEntries: 256}
	first := firstToken(tb)
	s.table = locktable.New(limits, first, s.conns)
	s.table.CommitsAtOnce(true)
	s.table.SetWallClock(0, time.Duration(s.started.UnixNano()))
	s.table.Commit(0, s.table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{FirstToken: first}))
	s.timer = time.AfterFunc(time.Hour, func() { s.update(func(time.Duration) {}) })
	s.sales = newSales()
	tb.Cleanup(s.close)
	return s
}

// firstToken returns the microseconds since 1970. It asks the system, because time.Now is the same in every testing/synctest bubble.
func firstToken(tb testing.TB) locktable.Token {
	var now syscall.Timeval
	if err := syscall.Gettimeofday(&now); err != nil {
		tb.Fatalf("clienttest: %v", err)
	}
	return locktable.Token(time.Duration(now.Nano()).Microseconds())
}

// Broker returns a new broker that is connected to the server and closed when the test ends. It logs nothing unless opts
// has a client.Logger.
func (s *Server) Broker(opts ...client.Option) *client.Broker {
	s.tb.Helper()
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		s.serve(far)
		return near, nil
	}
	b, err := client.Open("clienttest", append([]client.Option{client.Dialer(dial), client.Logger(slog.New(slog.DiscardHandler))}, opts...)...)
	if err != nil {
		s.tb.Fatalf("clienttest: %v", err)
	}
	s.tb.Cleanup(func() { _ = b.Close() }) // keys that stay held vanish with the server
	return b
}

// Addr returns a loopback address of the server, for code that opens its own broker or runs in another process.
func (s *Server) Addr() string {
	s.tb.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			s.tb.Fatalf("clienttest: %v", err)
		}
		s.listener = l
		s.running.Go(func() { // until close closes the listener
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				s.serve(c)
			}
		})
	}
	return s.listener.Addr().String()
}

// Held reports whether key is held.
func (s *Server) Held(key string) bool { return s.view(key).Token != 0 }

// Waiters returns the number of acquires and reservations that wait for key.
func (s *Server) Waiters(key string) int {
	v := s.view(key)
	return v.Waiters + v.Reservations
}

func (s *Server) view(key string) (v locktable.KeyView) {
	s.update(func(now time.Duration) { v, _ = s.table.ViewKey(now, []byte(key)) })
	return v
}

// update runs f with mu held, on a table that has processed everything due.
func (s *Server) update(f func(now time.Duration)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.elapsed()
	s.advance(now)
	f(now)
	now = s.elapsed() // f may have moved the clock
	s.advance(now)
	if at, ok := s.table.Deadline(); ok && !s.closed && !s.clock.frozen {
		s.timer.Reset(at - now)
	}
}

func (s *Server) advance(now time.Duration) {
	for more := true; more; {
		more = s.table.Tick(now)
		for r := s.table.Propose(now); r != nil; r = s.table.Propose(now) {
			s.table.Commit(now, r)
		}
	}
}

func (s *Server) close() {
	s.mu.Lock()
	s.closed = true
	s.timer.Stop()
	if s.listener != nil {
		_ = s.listener.Close()
	}
	for _, c := range s.conns {
		_ = c.Close()
	}
	s.mu.Unlock()
	s.running.Wait()
}
