package client

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
)

// stage is a broker and servers that follow scripts, in virtual time and over connections in memory. A goroutine that
// outlives the test fails it.
type stage struct {
	*testing.T
	*Broker
	servers map[string]*stagedServer
	knows   bool         // the servers know places
	slept   atomic.Int64 // nanoseconds of the machine's sleep, on top of virtual time
	began   time.Time
	log     strings.Builder

	telling sync.Mutex
	told    []Event
}

type stagedServer struct {
	*faulty.Server
	incoming chan net.Conn
	closed   chan struct{}

	mu   sync.Mutex
	seen []faulty.Event
	ways []*pipe // to it, of all connections
}

func (s *stagedServer) Accept() (net.Conn, error) {
	select {
	case c := <-s.incoming:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *stagedServer) Close() error   { close(s.closed); return nil }
func (s *stagedServer) Addr() net.Addr { return &net.TCPAddr{} }

// play runs a test twice: with strict servers, and with such as know places. There is one an address. Each line of the script
// is for all of them, or, behind "a:1> ", for one; what it says of acquires holds for joins where they know places.
func play(t *testing.T, addrs, script string, test func(s *stage), opts ...Option) {
	t.Helper()
	for _, places := range []bool{false, true} {
		t.Run(map[bool]string{false: "strict", true: "places"}[places], func(t *testing.T) {
			stageIt(t, addrs, script, places, test, opts...)
		})
	}
}

func stageIt(t *testing.T, addrs, script string, places bool, test func(s *stage), opts ...Option) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{T: t, knows: places, servers: map[string]*stagedServer{}, began: time.Now()}
		listed, _, _ := strings.Cut(addrs, "+") // servers behind a + exist, but the broker is not given them
		for addr := range strings.SplitSeq(strings.ReplaceAll(addrs, "+", ","), ",") {
			server := &stagedServer{incoming: make(chan net.Conn), closed: make(chan struct{})}
			server.Server = faulty.Serve(server, "secret", func(e faulty.Event) {
				server.mu.Lock()
				defer server.mu.Unlock()
				server.seen = append(server.seen, e)
			})
			s.servers[addr] = server
			defer server.Server.Close()
		}
		if places {
			s.do("hello")
		}
		for line := range strings.Lines(script) {
			s.do(line)
		}
		all := append([]Option{Token("secret"), Dialer(s.dial), Observe(s), Logger(slog.New(slog.NewTextHandler(&s.log, nil))), func(c *config) error {
			c.uptime = func() time.Duration { return time.Since(s.began) + time.Duration(s.slept.Load()) }
			return nil
		}}, opts...)
		var err error
		if s.Broker, err = Open(listed, all...); err != nil {
			t.Fatal(err)
		}
		defer s.closeAndCheck()
		test(s)
	})
}

// closeAndCheck closes the broker, and fails if a request is left that nothing would end any more.
func (s *stage) closeAndCheck() {
	s.Broker.Close()
	s.Broker.mu.Lock()
	defer s.Broker.mu.Unlock()
	failed, _ := s.dispatcher.failed.ends()
	if len(s.dispatcher.alarms) > 0 || failed != nil || s.canceling != 0 || s.disowned != 0 {
		s.Errorf("after Close: %d alarms, %d canceling, %d disowned, not woken: %v", len(s.dispatcher.alarms), s.canceling, s.disowned, failed)
	}
}

// Observe keeps what the broker tells.
func (s *stage) Observe(e Event) {
	s.telling.Lock()
	defer s.telling.Unlock()
	s.told = append(s.told, e)
}

// pass lets virtual time pass.
func (s *stage) pass(d time.Duration) { time.Sleep(d) }

// logged is what the broker has written into its log, once nothing moves any more.
func (s *stage) logged() string {
	synctest.Wait()
	return s.log.String()
}

// do gives a line of a script to the servers that it is for.
func (s *stage) do(line string) {
	s.Helper()
	if s.knows {
		line = strings.Replace(line, "on acquire", "on join", 1)
	}
	addr, rest, one := strings.Cut(line, "> ")
	for name, server := range s.servers {
		if one && name != strings.TrimSpace(addr) {
			continue
		}
		text := line
		if one {
			text = rest
		}
		if err := server.Do(text); err != nil {
			s.Fatalf("%s: %v", line, err)
		}
	}
}

// fill has the connections to the server addr take no more bytes, as when its machine has died and all buffers on the way are full.
func (s *stage) fill(addr string) {
	synctest.Wait()
	server := s.servers[addr]
	server.mu.Lock()
	defer server.mu.Unlock()
	for _, way := range server.ways {
		way.set(func() { way.full = true })
	}
}

// saw are the events of some kinds at the server addr, once nothing moves any more. A join counts as an acquire, unless it calls
// one off.
func (s *stage) saw(addr string, kinds ...string) (out []faulty.Event) {
	synctest.Wait()
	server := s.servers[addr]
	server.mu.Lock()
	defer server.mu.Unlock()
	for _, e := range server.seen {
		kind := e.Event
		if kind == "join" && e.Lease > 0 {
			kind = "acquire"
		}
		if slices.Contains(kinds, kind) {
			out = append(out, e)
		}
	}
	return out
}

// ready waits until all connections are usable.
func (s *stage) ready() {
	s.Helper()
	for range 1000 {
		s.Broker.mu.Lock()
		n := len(s.usable)
		s.Broker.mu.Unlock()
		if n >= max(2, s.listed) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	s.Fatal("no connections")
}

func (s *stage) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if s.servers[addr] == nil {
		return nil, errors.New("no such host")
	}
	up, down := newPipe(), newPipe()
	client, server := &duplex{in: down, out: up}, &duplex{in: up, out: down}
	select {
	case s.servers[addr].incoming <- server:
		s.servers[addr].mu.Lock()
		defer s.servers[addr].mu.Unlock()
		s.servers[addr].ways = append(s.servers[addr].ways, up)
	case <-s.servers[addr].closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return client, nil
}

// through puts something between a broker and its connections, or before them.
func through(wrap func(net.Conn) net.Conn) Option {
	return func(c *config) error {
		dial := c.dial
		c.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return wrap(conn), nil
		}
		return nil
	}
}

// is fails unless err is all of kinds. With none it must be nil.
func (s *stage) is(err error, kinds ...error) {
	s.Helper()
	if len(kinds) == 0 && err != nil {
		s.Fatalf("error %v, want none", err)
	}
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			s.Fatalf("error %v, want %v", err, kind)
		}
	}
	for _, definite := range []error{ErrTimeout, ErrBusy, ErrCanceled, ErrClosed, ErrInsufficientLease} {
		if errors.Is(err, ErrIndeterminate) && errors.Is(err, definite) {
			s.Fatalf("error %v is in doubt, and %v", err, definite)
		}
	}
}

// either takes the error that is wanted from strict servers, and the one from such as know places.
func (s *stage) either(err, strict, places error) {
	s.Helper()
	want := strict
	if s.knows {
		want = places
	}
	if want == nil {
		s.is(err)
	} else {
		s.is(err, want)
	}
}

// doubt is is for what strict servers leave in doubt. Where they know places it must have ended well.
func (s *stage) doubt(err error, kinds ...error) {
	s.Helper()
	if s.knows {
		s.is(err)
	} else {
		s.is(err, append(kinds, ErrIndeterminate)...)
	}
}

// sentOnce fails unless one acquire was sent, or, where servers know places, copies of one.
func (s *stage) sentOnce() {
	s.Helper()
	sent := s.saw("a:1", "acquire")
	for _, e := range sent {
		if e.Owner != sent[0].Owner || !s.knows && len(sent) > 1 {
			s.Fatalf("acquires %+v, want one", sent)
		}
	}
}
