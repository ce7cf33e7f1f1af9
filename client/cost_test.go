package client

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// grantAll is a server that grants and releases whatever it is asked, and allocates nothing for it.
func grantAll(tb testing.TB) (addr string) {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { l.Close() })
	var token atomic.Uint64
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go grantOn(c, &token)
		}
	}()
	return l.Addr().String()
}

func grantOn(c net.Conn, token *atomic.Uint64) {
	defer c.Close()
	c.Write([]byte("sha256 AAAAAAAA\n"))
	if _, err := io.ReadFull(c, make([]byte, 44)); err != nil {
		return
	}
	in, out, have := make([]byte, 64<<10), make([]byte, 0, 64<<10), 0
	request, reply := new(codec.Request), new(codec.Reply)
	for {
		n, err := c.Read(in[have:])
		if err != nil {
			return
		}
		have += n
		used := 0
		for {
			n, err := codec.V1.Decode(in[used:have], request)
			if err != nil {
				io.WriteString(c, "Ebad_op\n")
				return
			}
			if n == 0 {
				break
			}
			used += n
			*reply = codec.Reply{Kind: codec.Released, Token: request.Token, Key: request.Key}
			if request.Op == codec.Acquire {
				*reply = codec.Reply{Kind: codec.Granted, Token: token.Add(1), ID: request.ID, Key: request.Key}
			}
			out, _ = codec.V1.AppendReply(out, reply)
		}
		c.Write(out)
		have, out = copy(in, in[used:have]), out[:0]
	}
}

func openQuietly(tb testing.TB, addr string, opts ...Option) *Broker {
	tb.Helper()
	b, err := Open(addr, append([]Option{Logger(slog.New(slog.DiscardHandler))}, opts...)...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { b.Close() })
	if err := b.WaitReady(background); err != nil {
		tb.Fatal(err)
	}
	return b
}

// An acquire costs the ticket, and a release nothing.
func TestAllocations(t *testing.T) {
	b := openQuietly(t, grantAll(t))
	pair := func() {
		ticket, err := b.Acquire(background, "seat-12", Wait(realtime.Hang), Lease(250*time.Second), Work(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		if err := ticket.Release(background); err != nil {
			t.Fatal(err)
		}
	}
	if got := testing.AllocsPerRun(1000, pair); got > 1+spareAllocations {
		t.Errorf("%v allocations for an acquire and its release, want 1", got)
	}
}

// countedConn counts writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// BenchmarkPair is an acquire and its release by callers with a key each, who share a broker. It says how many system calls
// wrote them.
func BenchmarkPair(b *testing.B) {
	for _, callers := range []int{1, 64, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			var writes atomic.Int64
			broker := openQuietly(b, grantAll(b), through(func(c net.Conn) net.Conn { return countedConn{c, &writes} }))
			writes.Store(0)
			b.ReportAllocs()
			b.ResetTimer()
			var left atomic.Int64
			left.Store(int64(b.N))
			var all sync.WaitGroup
			for i := range callers {
				all.Go(func() {
					for key := fmt.Sprintf("seat-%04d", i); left.Add(-1) >= 0; {
						ticket, err := broker.Acquire(background, key, Wait(5*time.Second), Work(time.Second))
						if err == nil {
							err = ticket.Release(background)
						}
						if err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(writes.Load())/float64(b.N), "writes/op")
		})
	}
}
