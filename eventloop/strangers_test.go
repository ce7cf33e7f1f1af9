package eventloop

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// Clients of another wire are told of once a minute and address.
func TestStrangersAreTold(t *testing.T) {
	var mu sync.Mutex
	var told []string
	r := start(t, func(c *Config, _ *fakeHost) {
		c.Mistaken = func(from netip.Addr, port, client codec.Wire) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, from.String()+" "+port.Name()+" "+client.Name())
		}
	})
	for range 3 {
		c := r.dial()
		c.send(codec.ClientV03.AppendAcquire(nil, 0xfffefdfcfbfaf9f8, 5, 10, []byte("seat-17")))
		c.wantFrame("Ebad_key")
		c.wantEnd()
	}
	c := r.dial()
	c.send(acquire(1, "k"))
	c.granted(1, "k")
	mu.Lock()
	if len(told) != 1 || told[0] != "127.0.0.1 1 0.3" {
		t.Errorf("told %q, want one line of 0.3 at port 1", told)
	}
	mu.Unlock()
}

type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) has(words ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.b.String()) {
		all := true
		for _, w := range words {
			all = all && strings.Contains(line, w)
		}
		if all {
			return true
		}
	}
	return false
}

// What the server does to one connection has a line at debug level that says why.
func TestDebugLines(t *testing.T) {
	log := &lines{}
	r := start(t, func(c *Config, _ *fakeHost) {
		c.Clients, c.MaxConnections = clientsOf(twoTokens...), 2
		c.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	c := r.dialWith("wrong, and a secret")
	c.wantFrame("Eauth_failed")
	c.wantEnd()
	c = r.dialWith(string(twoTokens[0]))
	c.send([]byte("Hello\n"))
	c.wantFrame("Ebad_op")
	c.wantEnd()
	until(t, "both to go", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
	for range 2 {
		c := r.dialWith(string(twoTokens[0]))
		c.send(acquire(1, "k"))
		c.granted(1, "k")
	}
	r.raw().wantEnd()
	for _, want := range [][]string{
		{"authentication failed", "reason=wrong_answer", "client=127.0.0.1:", "wire=1"},
		{"malformed frame", "reason=bad_op", `Hello`, "client=127.0.0.1:"},
		{"connection limit is reached", "limit=2", "client=127.0.0.1:"},
	} {
		until(t, strings.Join(want, " "), 5*time.Second, func() bool { return log.has(want...) })
	}
	if log.has("secret") || log.has(string(twoTokens[0])) {
		t.Error("a token is in the log")
	}
}

// The first frame tells who a stranger is, also where it comes long after the handshake.
func TestStrangersWhoTakeTheirTime(t *testing.T) {
	told := make(chan string, 1) // one client
	r := start(t, func(c *Config, _ *fakeHost) {
		c.Mistaken = func(_ netip.Addr, port, client codec.Wire) { told <- port.Name() + " " + client.Name() }
	})
	c := r.dial()
	until(t, "the handshake", 5*time.Second, func() bool { return r.e.Stats().Authenticated == 1 })
	c.send(codec.ClientV01.AppendAcquire(nil, 0, 5, 10, []byte("seat-17")))
	select {
	case who := <-told:
		if who != "1 0.1" {
			t.Errorf("told %q, want one of 0.1 at port 1", who)
		}
	case <-time.After(realtime.Hang):
		t.Error("nobody was told")
	}
}
