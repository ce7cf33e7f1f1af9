package ceiling

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	token = "a client token of the test"
	limit = realtime.Hang
)

func start(t *testing.T, o Options) (addr string) {
	t.Helper()
	ports, err := daemon.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	addr = daemon.Loopback(ports[0].Client)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1) // one result
	go func() {                  // ends with the test's cleanup
		o.Addr, o.Token, o.ReadBuffer, o.SendBuffer = addr, []byte(token), 64<<10, 64<<10
		ended <- Run(ctx, o)
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	for deadline := time.Now().Add(limit); ; {
		c, err := frames.Dial(addr, "", limit)
		if err == nil {
			c.Close()
			return addr
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// Handshake and frames come one byte at a time, or all at once: the replies are the same, in order, and a bad frame
// ends it.
func TestReplies(t *testing.T) {
	addr := start(t, Options{Loops: 2})
	for _, piece := range []int{1, 7, 1 << 20} {
		c, err := frames.Dial(addr, "", limit)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		out, err := c.Answer(nil, []byte(token), limit)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, '\n')
		const pairs = 100 // more than one write's batch
		for i := range uint64(pairs) {
			out = frames.AppendAcquire(out, 0, 1, i|0x0a0a0a00, []byte("seat"))
			out = frames.AppendRelease(out, i, []byte("seat"))
		}
		const more = "more" // may find the connection closed
		out = append(append(out, 'X'), more...)
		for len(out) > 0 {
			n := min(piece, len(out))
			if _, err := c.Write(out[:n]); err != nil && len(out) > len(more) {
				t.Fatal(err)
			}
			out = out[n:]
		}
		last := uint64(0)
		for i := range uint64(pairs) {
			a, err := c.Next(limit)
			if err != nil || a.Op != frames.Granted || a.Owner != i|0x0a0a0a00 || a.Token <= last || string(a.Text) != "seat" {
				t.Fatalf("pieces of %d, pair %d: %+v, %v; want a grant above %d", piece, i, a, err, last)
			}
			last = a.Token
			if r, err := c.Next(limit); err != nil || r.Op != frames.Released || r.Token != i || string(r.Text) != "seat" {
				t.Fatalf("pieces of %d, pair %d: %+v, %v; want a release", piece, i, r, err)
			}
		}
		if e, err := c.Next(limit); err != nil || e.Op != frames.Error || string(e.Text) != "bad_op" {
			t.Errorf("pieces of %d: %+v, %v; want bad_op", piece, e, err)
		}
		if _, err := c.Next(limit); err == nil {
			t.Errorf("pieces of %d: it goes on after bad_op", piece)
		}
	}
}

func TestWrongToken(t *testing.T) {
	c, err := frames.Open(start(t, Options{Loops: 2}), "", []byte("another"), limit)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if e, err := c.Next(limit); err != nil || e.Op != frames.Error || string(e.Text) != "auth_failed" {
		t.Errorf("%+v, %v; want auth_failed", e, err)
	}
	if _, err := c.Next(limit); !errors.Is(err, io.EOF) {
		t.Errorf("after auth_failed: %v, want the end", err)
	}
}
