package peers

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/testdns"
)

// A member is asked for every few moments, so that somebody always waits for its name. An answer that was lost must not hold
// up those who ask later.
func TestALostAnswerOfANameServer(t *testing.T) {
	names, lost := testdns.Lossy(t, 4) // A and AAAA, of the shared question and of the first one's own
	before := net.DefaultResolver
	net.DefaultResolver = names
	defer func() { net.DefaultResolver = before }()
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	_, port, _ := net.SplitHostPort(peer.Addr().String())
	address := net.JoinHostPort("member-1.ticketing.test.", port)

	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan struct{})
	go func() { // ends with ctx
		defer close(first)
		if conn, err := (tcp{}).Dial(ctx, address); err == nil {
			conn.Close()
		}
	}()
	defer func() { cancel(); <-first }()
	select {
	case <-lost:
	case <-time.After(realtime.Hang):
		t.Fatal("the name server was not asked four times")
	}
	began := time.Now()
	later, done := context.WithTimeout(t.Context(), realtime.Limit(4*time.Second)) // Go asks again after 5 s
	defer done()
	conn, err := tcp{}.Dial(later, address)
	if err != nil {
		t.Fatalf("not connected after %v: %v", time.Since(began), err)
	}
	conn.Close()
}

// An address that swallows what it is sent, as IPv6 does on many networks, costs a moment and not half of the time that a dial has.
func TestAddressesAreTriedBesideEachOther(t *testing.T) {
	const ms, never = time.Millisecond, time.Hour
	errNobody := errors.New("nobody listens")
	for _, c := range []struct {
		name  string
		limit time.Duration
		takes map[string]time.Duration // how long until an address takes a connection; negative: until it refuses
		want  string                   // none: errNobody
		after time.Duration
	}{
		{"the first is silent", 5000 * ms, map[string]time.Duration{"a": never, "b": 10 * ms}, "b", 260 * ms},
		{"the first refuses", 5000 * ms, map[string]time.Duration{"a": -10 * ms, "b": 10 * ms}, "b", 20 * ms},
		{"the first is slow, and still the first", 5000 * ms, map[string]time.Duration{"a": 300 * ms, "b": 100 * ms}, "a", 300 * ms},
		{"the first takes it too late", 5000 * ms, map[string]time.Duration{"a": 400 * ms, "b": 100 * ms}, "b", 350 * ms},
		{"little time for many", 300 * ms, map[string]time.Duration{"a": never, "b": never, "c": 10 * ms}, "c", 210 * ms},
		{"one refuses, one is silent", 5000 * ms, map[string]time.Duration{"a": never, "b": -10 * ms}, "", 5000 * ms},
		{"all refuse", 5000 * ms, map[string]time.Duration{"a": -10 * ms, "b": -10 * ms}, "", 20 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.limit)
			defer cancel()
			type side struct {
				net.Conn
				address string
			}
			taken := make(chan side, len(c.takes))
			dial := func(ctx context.Context, _, address string) (net.Conn, error) {
				takes := c.takes[address]
				if takes == never {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				<-time.After(takes.Abs()) // a connection may come although nobody waits for it any more
				if takes < 0 {
					return nil, errNobody
				}
				conn, peer := net.Pipe()
				taken <- side{peer, address}
				return conn, nil
			}
			began := time.Now()
			conn, err := dialEach(ctx, dial, []string{"a", "b", "c"}[:len(c.takes)])
			if took := time.Since(began); took != c.after || (err == nil) != (c.want != "") || err != nil && !errors.Is(err, errNobody) {
				t.Errorf("%s: %v after %v; want %q after %v", c.name, err, took, c.want, c.after)
			}
			<-time.After(time.Second) // then all have ended
			for range len(taken) {
				peer := <-taken
				_ = peer.SetReadDeadline(time.Now().Add(time.Second))
				_, err := peer.Read(make([]byte, 1))
				if open := errors.Is(err, os.ErrDeadlineExceeded); open != (peer.address == c.want) {
					t.Errorf("%s: the connection to %s is open: %t", c.name, peer.address, open)
				}
			}
			if conn != nil {
				conn.Close()
			}
		})
	}
}
