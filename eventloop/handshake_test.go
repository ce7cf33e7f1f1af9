package eventloop

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/penalty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var twoTokens = [][]byte{[]byte("first token 1234"), []byte("second token 123")}

// clientsOf are nameless clients with these tokens.
func clientsOf(tokens ...[]byte) (list []Client) {
	for _, t := range tokens {
		list = append(list, Client{Token: t, Name: nameless})
	}
	return list
}

func (r *rig) dialWith(token string) *client {
	c := r.raw()
	c.send(c.digest(token))
	return c
}

// Each token opens the door, no other does, and the answer says which.
func TestTokens(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens...) })
		for _, token := range twoTokens {
			c := r.dialWith(string(token))
			c.send(acquire(1, "k"))
			c.granted(1, "k")
		}
		for _, token := range []string{"", "x", "first token 1235"} {
			c := r.raw()
			c.send(append(c.digest(token), acquire(2, "no")...))
			c.wantFrame("Eauth_failed")
			c.wantEnd()
		}
		if n := len(r.h.all("acquire")); n != 2 {
			t.Errorf("%d acquires came through, want 2", n)
		}
		st := r.e.Stats()
		if st.HandshakeFailures["wrong_answer"] != 3 || st.Authenticated != 2 {
			t.Errorf("counted %+v", st)
		}
	})
}

// An open server takes any answer of the right form, and no other.
func TestForm(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(nil)
		c := r.raw()
		c.line()
		c.send(append([]byte(strings.Repeat("-", 43)+"\n"), acquire(1, "k")...))
		c.granted(1, "k")
		for _, bad := range []string{"\n", strings.Repeat("a", 42) + "\n", strings.Repeat("a", 44) + "\n",
			strings.Repeat("a", 42) + "=\n", strings.Repeat("a", 257), "A\x00\x0a12345678k\n"} {
			c := r.raw()
			c.line()
			c.send([]byte(bad))
			c.wantFrame("Eauth_failed")
			c.wantEnd()
		}
	})
}

// hastenHandshakes backdates the unfinished handshakes, and returns how long after their accept they must end. The long form waits in
// full. It only moves timers that the loop has set, and does not use authTimeout, so that a fault in either still fails the tests.
func (r *rig) hastenHandshakes() time.Duration {
	const promised, skipped = 10 * time.Second, 7 * time.Second
	if slow.Enabled() {
		return promised
	}
	r.e.onLoops(func(l *loop) {
		for _, s := range l.sessions() {
			if s.state < authenticated && s.tick != 0 {
				s.opened -= skipped
				l.wheel.add(s, time.Duration(s.tick)*tickPeriod-skipped)
			}
		}
	})
	return promised - skipped
}

// Accept to the end of authentication takes 10 s at most, however the client spends them; then the end, without a byte.
func TestHandshakeTimeout(t *testing.T) {
	t.Parallel()
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(nil)
		begin := time.Now()
		conn, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		silent, dripping := wrap(t, conn), r.raw()
		if r.tls == nil {
			silent.line()
		} else {
			silent.send([]byte{22, 3, 1, 2, 0}) // stalls in the middle of the TLS handshake
		}
		dripping.line()
		go func() { // ends when the connection does
			for range time.Tick(time.Second) {
				if _, err := dripping.Conn.Write([]byte("a")); err != nil {
					return
				}
			}
		}()
		until(t, "both connections", authTimeout, func() bool { return r.e.Stats().Accepted == 2 })
		limit := r.hastenHandshakes()
		for _, c := range []*client{silent, dripping} {
			_ = c.SetReadDeadline(time.Now().Add(limit + realtime.Hang))
			_, err := c.in.ReadByte()
			if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a byte came, or no end (%v)", err)
			}
			between(t, "end", begin, limit, limit+500*time.Millisecond)
		}
		if n := r.e.Stats().HandshakeFailures["timeout"]; n != 2 {
			t.Errorf("%d time-outs were counted, want 2", n)
		}
	})
}

// New tokens end the connections of those that are gone, and no others.
func TestSetClients(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens...) })
		a, b := r.dialWith(string(twoTokens[0])), r.dialWith(string(twoTokens[1]))
		for _, c := range []*client{a, b} {
			c.send(acquire(1, "k"))
			c.granted(1, "k")
		}
		r.e.SetClients(clientsOf([]byte("third token 1234"), twoTokens[1]))
		a.wantEnd()
		b.send(acquire(2, "k"))
		b.granted(2, "k")
		c := r.dialWith(string(twoTokens[0]))
		c.wantFrame("Eauth_failed")
		c = r.dialWith("third token 1234")
		c.send(acquire(3, "k"))
		c.granted(3, "k")
		r.e.SetClients(nil) // open: both tokens are gone
		b.wantEnd()
		c.wantEnd()
		open := r.dial()
		open.send(acquire(4, "k"))
		open.granted(4, "k")
		r.e.SetClients(clientsOf(twoTokens...))
		open.wantEnd()
	})
}

// From the eleventh wrong answer within a minute on, an address waits for its challenges if a token is short; others do not.
func TestHeldBack(t *testing.T) {
	t.Parallel()
	r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens[0], shortToken) })
	challenge := func() (*client, time.Time) {
		begin := time.Now()
		c := r.raw()
		_, err := c.in.Peek(1)
		if err != nil {
			t.Fatal(err)
		}
		return c, begin
	}
	for i := range 13 {
		c, begin := challenge()
		want := time.Duration(0)
		if i > 10 {
			want = penalty.First << (i - 11)
		}
		between(t, "challenge", begin, want, want+500*time.Millisecond)
		if held := r.e.Stats().Held; held != uint64(max(0, i-10)) {
			t.Errorf("%d of %d challenges were held back", held, i+1)
		}
		c.send(c.digest("wrong"))
		c.wantFrame("Eauth_failed")
		c.Close()
	}
	// A right answer is held back too, and is right. What comes before the challenge is kept.
	c, begin := challenge()
	between(t, "challenge", begin, 4*penalty.First, 4*penalty.First+500*time.Millisecond)
	c.send(append(c.digest(string(twoTokens[0])), acquire(1, "k")...))
	c.granted(1, "k")
	other := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	conn, err := other.Dial("tcp", r.addr)
	if err != nil {
		t.Skipf("no second loopback address: %v", err)
	}
	begin = time.Now()
	oc := wrap(t, conn)
	oc.line()
	between(t, "challenge of another address", begin, 0, 500*time.Millisecond)
	if held := r.e.Stats().Held; held != 3 {
		t.Errorf("%d challenges were held back, want 3 and none of another address", held)
	}
}

var shortToken = []byte("fifteen letters")

// failOften sends enough wrong answers for the longest delay, and fails the test if a challenge is held back.
func (r *rig) failOften(t *testing.T) {
	for range 15 {
		c := r.dialWith("a mistyped token")
		c.wantFrame("Eauth_failed")
		c.Close()
		if held := r.e.Stats().Held; held > 0 {
			t.Fatalf("%d challenges were held back", held)
		}
	}
}

func TestNobodyIsHeldBackWithoutAShortToken(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens...) })
	r.failOften(t)
	c := r.dialWith(string(twoTokens[0]))
	c.send(acquire(1, "k"))
	c.granted(1, "k")
	if held := r.e.Stats().Held; held > 0 {
		t.Error("the valid token was held back")
	}
}

// A client that reconnects at once must not spin, and a second answer must not undo the first.
func TestAnAddressThatKeepsFailingIsRefusedLate(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens...) })
	r.failOften(t)
	c := r.raw()
	right := c.digest(string(twoTokens[0]))
	judged := func() uint64 { return r.e.Stats().HandshakeFailures[failureNames[failedAnswer]] }
	before := judged()
	began := time.Now()
	c.send([]byte(strings.Repeat("A", len(right)-1) + "\n"))
	until(t, "the answer is judged", 5*time.Second, func() bool { return judged() > before })
	c.send(append(right, acquire(1, "k")...))
	c.wantFrame("Eauth_failed")
	if took := time.Since(began); took < refusalDelay {
		t.Errorf("refused after %v", took)
	}
}

// Neither challenges from before the reload nor parallel connections give a free guess.
func TestAShortTokenIsProtectedFromItsReloadOn(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens...) })
	r.failOften(t)
	early := r.raw()
	guess := early.digest(string(shortToken))
	r.e.SetClients(clientsOf(twoTokens[0], shortToken))
	early.send(append(guess, acquire(1, "k")...))
	early.wantEnd()

	const parallel = 50
	for range parallel {
		r.raw()
	}
	until(t, "all challenges are held back", 5*time.Second, func() bool { return r.e.Stats().Held == parallel })
}

// A guesser may collect its challenges before its first wrong answer.
func TestParallelConnectionsGetOnlyTenGuesses(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Clients = clientsOf(twoTokens[0], shortToken) })
	wrong, short, long := r.raw(), r.raw(), r.raw()
	wrongAnswer, shortAnswer, longAnswer := wrong.digest("wrong"), short.digest(string(shortToken)), long.digest(string(twoTokens[0]))
	for range 20 { // dated ahead, so that the hold outlasts a slow test
		r.e.guesses.Failed(netip.MustParseAddr("127.0.0.1"), time.Hour)
	}
	wrong.send(wrongAnswer)
	wrong.wantEnd()
	short.send(append(shortAnswer, acquire(1, "k")...))
	short.wantEnd()
	long.send(append(longAnswer, acquire(1, "k")...))
	long.granted(1, "k")
}

// Each listener speaks its own wire.
func TestWires(t *testing.T) {
	wires := []codec.Wire{codec.V1, codec.V03, codec.V01, codec.V3}
	var nobody atomic.Bool
	r := start(t, func(c *Config, _ *fakeHost) {
		c.Clients = clientsOf(twoTokens...)
		c.Listeners = nil
		for _, w := range wires {
			c.Listeners = append(c.Listeners, Listener{freePort(t, "127.0.0.1"), w})
		}
		c.Identity = func() (uint8, uint8, [32]byte, bool) { return 1, 2, [32]byte{3}, !nobody.Load() }
	})
	for i, w := range wires {
		r.addr = r.cfg.Listeners[i].Addr
		c := r.raw()
		var request []byte
		var g codec.Greeting
		if w.Name() == "3" {
			hello := make([]byte, 28)
			if _, err := io.ReadFull(c.in, hello); err != nil {
				t.Fatal(err)
			}
			if hello[10] != 1 || hello[11] != 2 {
				t.Errorf("hello: % x, want mode 1 and slot 2", hello)
			}
			g = codec.Greeting{Mode: 1, Slot: 2, Fingerprint: [32]byte{3}}
			copy(g.Nonce128[:], hello[12:])
			c.send(w.AppendAnswer(nil, twoTokens[1], &g))
			if b, err := c.in.ReadByte(); err != nil || b != 1 {
				t.Fatalf("result: %d (%v), want 1", b, err)
			}
			request = []byte("A\x00\x0b\x00\x00\x00\x00\x00\x00\x00\x07\x01\x02k")
			c.send(request)
			got := make([]byte, 1+2+16)
			if _, err := io.ReadFull(c.in, got); err != nil || !bytes.HasPrefix(got, []byte("A\x00\x10\x00\x00\x00\x00\x00\x00\x00\x07")) {
				t.Errorf("wire 3: got % x (%v)", got, err)
			}
			continue
		}
		c.send(c.digest(string(twoTokens[0])))
		switch w.Name() {
		case "0.1":
			c.send([]byte("A\x00\x01\x00\x02k\n"))
			got := make([]byte, 1+8+2)
			if _, err := io.ReadFull(c.in, got); err != nil || got[0] != 'A' || got[9] != 'k' {
				t.Errorf("wire 0.1: got %q (%v)", got, err)
			}
		case "0.3":
			c.send([]byte("A\x00\x01\x00\x02\x00\x00\x00\x00\x00\x00\x00\x07k\n"))
			c.granted(7, "k")
		default:
			c.send(acquire(7, "k"))
			c.granted(7, "k")
		}
	}
	nobody.Store(true)
	r.addr = r.cfg.Listeners[3].Addr
	if n, err := r.raw().Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("without an identity: %d bytes (%v)", n, err)
	}
	if len(r.h.all("acquire")) != 4 {
		t.Errorf("the host heard %v", r.h.events)
	}
}
