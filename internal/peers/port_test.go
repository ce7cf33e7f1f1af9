package peers

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers/memnet"
)

const portAddress = "10.0.0.0:6225"

// testPort is a port in a network of its own, which welcomes everybody.
func testPort(t *testing.T, cfg *tls.Config) (stranger *memnet.Host, end func()) {
	m := memnet.New()
	p, err := Listen(m.Host("10.0.0.0"), portAddress, PortConfig{
		Token: testToken, TLS: cfg, Judge: welcomeAll(NewIncarnation()), Answer: func(*Question) *Reply { return &Reply{} },
		Raft: func(c net.Conn) { c.Close() }, Refused: func(net.Addr, Preface, error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	p.Serve()
	return m.Host("10.9.9.9"), func() { p.Cut(); p.Wait() }
}

// TestSilenceBeforeTLS: the time limit is that of all of the handshake.
func TestSilenceBeforeTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stranger, end := testPort(t, &tls.Config{MinVersion: tls.VersionTLS13})
		defer end()
		c, err := stranger.Dial(t.Context(), portAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		start := time.Now()
		c.SetReadDeadline(start.Add(time.Hour))
		if _, err := c.Read(make([]byte, 1)); err != io.EOF || time.Since(start) != HandshakeTimeout {
			t.Errorf("a silent connection: %v after %v, want its end after %v", err, time.Since(start), HandshakeTimeout)
		}
	})
}

// TestTooManyHandshakes: beyond the bound a newcomer takes the place of the oldest, so that silent strangers keep no member out.
func TestTooManyHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stranger, end := testPort(t, nil)
		defer end()
		var silent []net.Conn
		for range handshakesAtOnce() + 3 {
			c, err := stranger.Dial(t.Context(), portAddress)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			silent = append(silent, c)
			synctest.Wait()
		}
		for i, c := range silent {
			c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
			_, err := c.Read(make([]byte, 1))
			if closed := err == io.EOF; closed != (i < 3) {
				t.Errorf("connection %d: %v", i, err)
			}
		}
		c, err := stranger.Dial(t.Context(), portAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := greet(c, testToken, Preface{Kind: KindAsk, Slot: -1}, time.Second); err != nil {
			t.Errorf("a member beside silent strangers: %v", err)
		}
	})
}

// TestTooManyPeers: beyond the bound of accepted connections one more is closed, and whoever asks nothing has no place for
// long.
func TestTooManyPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stranger, end := testPort(t, nil)
		defer end()
		for round := range 2 {
			for i := range maxPeerConns + 3 {
				c, err := stranger.Dial(t.Context(), portAddress)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				_, err = greet(c, testToken, Preface{Kind: KindAsk, Slot: -1}, time.Second)
				if (err == nil) != (i < maxPeerConns) {
					t.Fatalf("round %d, connection %d: %v", round, i, err)
				}
			}
			time.Sleep(AskTimeout + time.Millisecond)
		}
	})
}
