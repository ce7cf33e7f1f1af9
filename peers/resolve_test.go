package peers

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// lossyNames is a name server on loopback that loses the first questions, and then closes lost. To all later ones it answers
// 127.0.0.1.
func lossyNames(t *testing.T, lose int) (at string, lost <-chan struct{}) {
	t.Helper()
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	all := make(chan struct{})
	go func() { // ends with its socket
		for asked := 1; ; asked++ {
			b := make([]byte, 512)
			n, from, err := server.ReadFrom(b)
			if err != nil {
				return
			}
			if asked == lose {
				close(all)
			}
			if asked <= lose {
				continue
			}
			end := 12
			for end < n && b[end] != 0 {
				end += int(b[end]) + 1
			}
			end += 5 // the root, type and class
			if end > n {
				continue
			}
			reply := append([]byte{b[0], b[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, b[12:end]...)
			if b[end-3] == 1 { // A
				reply[7] = 1
				reply = append(reply, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
			}
			_, _ = server.WriteTo(reply, from)
		}
	}()
	return server.LocalAddr().String(), all
}

// A member is asked for every few moments, so that somebody always waits for its name. An answer that was lost must not hold
// up those who ask later.
func TestALostAnswerOfANameServer(t *testing.T) {
	names, lost := lossyNames(t, 4) // A and AAAA, of the shared question and of the first one's own
	before := net.DefaultResolver
	dialer := net.Dialer{Resolver: before} // a canceled lookup may dial after the test, and must not read DefaultResolver then
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "udp", names)
	}}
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
	case <-time.After(30 * time.Second):
		t.Fatal("the name server was not asked four times")
	}
	began := time.Now()
	later, done := context.WithTimeout(t.Context(), 4*time.Second) // Go asks again after 5 s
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
