package raftglue

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// TestSilence: who says nothing, or stops in the middle, is dropped after the time for the whole handshake, and holds
// nobody up.
func TestSilence(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		stranger := w.net.Host("10.9.9.9")
		var conns []net.Conn
		for i := range 56 {
			c, err := stranger.Dial(t.Context(), w.procs[0].peerAddress)
			if err != nil {
				t.Fatal(err)
			}
			c.Write([]byte("TKP1")[:i%5])
			conns = append(conns, c)
		}
		start := time.Now()
		w.kill(1)
		w.start(1)
		w.within(3*time.Second, "all ready again", w.allReady)
		for _, c := range conns {
			if _, err := c.Read(make([]byte, 1)); err != io.EOF {
				t.Fatalf("silent connection: %v", err)
			}
			c.Close()
		}
		if took := time.Since(start); took < peers.HandshakeTimeout-time.Second || took > peers.HandshakeTimeout+time.Second {
			t.Errorf("silent connections were dropped after %v", took)
		}
	})
}

// TestStrangersDoNotFillTheLog: whoever reaches the peer port may connect as often as he likes.
func TestStrangersDoNotFillTheLog(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		var log bytes.Buffer
		w.edit = func(_ int, c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }
		p := w.start(0)
		defer w.stopAll()
		stranger := w.net.Host("10.9.9.9")
		lines := func(says ...string) string {
			c, err := stranger.Dial(t.Context(), p.peerAddress)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			log.Reset()
			for _, b := range says {
				c.Write([]byte(b))
				synctest.Wait()
			}
			return log.String()
		}
		for range 3 {
			if got := lines("GET / HTTP/1.1\r\nHost: x\r\n\r\n"); got != "" {
				t.Errorf("a web browser: %s", got)
			}
		}
		hello, preface := "TKP1"+strings.Repeat("n", 16), "A"+strings.Repeat("\x00", 67)+strings.Repeat("w", 32)
		for i, want := range []string{"peer connection rejected", "", "", "left_out=2"} {
			if i == 3 {
				wait(time.Second)
			}
			if got := lines(hello, preface); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("wrong proof %d: %q; want %q", i, got, want)
			}
		}
	})
}

// TestConnectionsToFormerMembers: whoever starts anew without a data directory is another member, whom nobody calls by the old name.
func TestConnectionsToFormerMembers(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		first := w.led()
		if err := first.Transfer(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "another leads", func() bool { l := w.leader(); return l != nil && l != first })
		slot := 3 - first.slotNow() - w.led().slotNow()
		w.kill(slot) // the first leader has connections to it, and does not call it any more
		w.start(slot)
		w.within(5*time.Second, "all ready again", w.allReady)
		w.within(time.Second, "connections to members alone", func() bool {
			for _, p := range w.procs {
				c := p.consensus.Load()
				c.stream.mu.Lock()
				for _, to := range c.stream.dialed {
					if !slices.ContainsFunc(c.table(), func(m peers.Member) bool { return serverAddress(m) == to.address }) {
						c.stream.mu.Unlock()
						return false
					}
				}
				c.stream.mu.Unlock()
			}
			return true
		})
	})
}

func TestSeenStarts(t *testing.T) {
	s := &seenStarts{last: map[peers.Incarnation]peers.Start{}}
	a := peers.NewIncarnation()
	for i, c := range []struct {
		at   peers.Start
		good bool
	}{
		{peers.Start{Count: 2, Boot: 10}, true}, {peers.Start{Count: 2, Boot: 10}, true},
		{peers.Start{Count: 2, Boot: 11}, false}, // the same count, another start: the directory is a copy
		{peers.Start{Count: 1, Boot: 10}, false}, // older than what was seen
		{peers.Start{Count: 3, Boot: 12}, true}, {peers.Start{Count: 2, Boot: 10}, false},
		{peers.Start{Count: 0, Boot: 99}, true}, // no data directory: nothing to compare
	} {
		if got := s.check(a, c.at); got != c.good {
			t.Errorf("step %d, start %+v: got %v", i, c.at, got)
		}
	}
}
