package eventloop

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/late"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// One connection too many is let to its TLS handshake and then closed without a byte, so that its client sees a full server
// and not a broken one; only a few at a time are, and none that says nothing.
func TestTurnedAwayAfterTheHandshake(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, _ *fakeHost) { c.MaxConnections = 2 })
		if r.tls == nil {
			return // TestConnectionCap
		}
		for i := range 2 {
			c := r.dial()
			c.send(acquire(uint64(i), "k"))
			c.granted(uint64(i), "k")
		}
		turnedAway := 0
		until(t, "three handshakes within their time limit", turnTimeout, func() bool {
			dialed := time.Now()
			raw, err := net.Dial("tcp", r.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer raw.Close()
			_ = raw.SetDeadline(time.Now().Add(realtime.Hang))
			c := tls.Client(raw, r.tls)
			var got []byte
			if err = c.Handshake(); err == nil {
				got, err = io.ReadAll(c)
			}
			if err != nil && time.Since(dialed) >= turnTimeout { // the server need not wait for so slow a client
				return false
			}
			if len(got) != 0 || err != nil {
				t.Fatalf("a connection too many got %q (%v), want a handshake and a silent close", got, err)
			}
			turnedAway++
			return turnedAway == 3
		})
		var silent []net.Conn
		for range 4 * maxTurned {
			c, err := net.Dial("tcp", r.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			silent = append(silent, c)
		}
		begin := time.Now()
		for i, c := range silent {
			_ = c.SetDeadline(begin.Add(realtime.Hang))
			if b, err := io.ReadAll(c); len(b) != 0 || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("silent connection %d got %q (%v)", i, b, err)
			}
		}
		if took := time.Since(begin); !late.Kept(begin, took, realtime.Limit(turnTimeout+2*time.Second)) {
			t.Errorf("silent connections too many were closed after %v, want at most %v", took, turnTimeout)
		}
		until(t, "the places to be given back", 5*time.Second, func() bool { return r.e.Stats().Connections == 2 })
	})
}

// A client that has connected and left keeps nobody out, though its loop may not have seen that yet.
func TestAHangUpMakesRoomAtOnce(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.MaxConnections = 1 })
	for i := range 200 {
		probe, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		probe.Close()
		c := r.dial()
		c.send(acquire(uint64(i), "k"))
		c.granted(uint64(i), "k")
		c.Close()
		until(t, "the client to leave", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
	}
}

// A connection that the server has ended gives its place up as soon as it is needed, though its client does not close it.
func TestWhoHasPartedMakesRoomAtOnce(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(func(c *Config, _ *fakeHost) { c.MaxConnections = 1 })
		for i := range uint64(20) {
			c := r.dial()
			c.send(acquire(i, "k"))
			c.granted(i, "k")
			c.send([]byte("?\n"))
			c.wantFrame("Ebad_op")
			c.wantEnd()
		}
		if st := r.e.Stats(); st.OverCap != 0 || st.Evicted != 0 || st.Unauthenticated != 0 {
			t.Errorf("%d over the cap, %d evicted, %d unauthenticated, want none", st.OverCap, st.Evicted, st.Unauthenticated)
		}
	})
}
