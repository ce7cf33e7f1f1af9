package reservation

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// restReader calls until the reader rests, and returns its stream.
func restReader(t *testing.T, c *Client) *stream {
	t.Helper()
	for range loneReplies {
		must(t, failure(c.Get(t.Context(), "a")))
		synctest.Wait()
	}
	c.streams[0].mu.Lock()
	defer c.streams[0].mu.Unlock()
	s := c.streams[0].current
	if len(s.turnToRead) == 0 {
		t.Fatal("the reader does not rest")
	}
	return s
}

func wantReadingCaller(t *testing.T, s *stream) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readingCall == nil {
		t.Fatal("no caller reads")
	}
}

func TestACanceledCallerStopsReadingAndLeavesTheStreamUsable(t *testing.T) {
	server := &streamServer{}
	server.run(t, func(t *testing.T, c *Client) {
		s := restReader(t, c)
		call := startRead(canceledAfter(t, maxSilence/2), c, "silent")
		wantReadingCaller(t, s)
		wantResults(t, nil, startRead(t.Context(), c, "another"))
		wantResults(t, context.Canceled, call)
		wantResults(t, nil, startRead(t.Context(), c, "a"))
		if took := time.Since(server.began); took != maxSilence/2 {
			t.Errorf("the calls took %v", took)
		}
		server.expectCount(t, "cancel ", 1)
		server.expectCount(t, "upgrade", 1)
	})
}

func TestAReadingCallerTimesOut(t *testing.T) {
	server := &streamServer{}
	server.run(t, func(t *testing.T, c *Client) {
		s := restReader(t, c)
		call := startAttempt(context.WithoutCancel(t.Context()), c, "silent")
		wantReadingCaller(t, s)
		wantResults(t, ErrIndeterminate, call)
		if took := time.Since(server.began); took != attemptTimeout {
			t.Errorf("the call took %v", took)
		}
		server.expectCount(t, "end", 1)
	})
}

// halting is a connection that can stop in the middle of a write.
type halting struct {
	net.Conn
	midway func()
}

func (h *halting) Write(b []byte) (int, error) {
	if h.midway == nil {
		return h.Conn.Write(b)
	}
	h.Conn.Write(b[:len(b)/2])
	h.midway()
	_, err := h.Conn.Write(b[len(b)/2:])
	return len(b), err
}

func scriptedStream(t *testing.T) (*Client, *stream, net.Conn) {
	near, far := net.Pipe()
	return scriptedOn(t, Options{}, near, far)
}

// scriptedOn returns a client with a resting reader, and the server's end of its stream. That end answers only the ID "a" itself.
func scriptedOn(t *testing.T, options Options, near, far net.Conn) (*Client, *stream, net.Conn) {
	c := connect(t, "127.0.0.1:1", options)
	c.http.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) { return near, nil }
	t.Cleanup(func() { far.Close() })
	go func() { // ends with far
		for lines := bufio.NewScanner(far); lines.Scan(); {
			switch number, _, _ := readNumber(lines.Bytes()); {
			case lines.Text() == "":
				io.WriteString(far, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n")
			case strings.Contains(lines.Text(), `"id":"a"`):
				io.WriteString(far, heldReply(number))
			}
		}
	}()
	return c, restReader(t, c), far
}

func heldReply(number uint64) string {
	return fmt.Sprintf(`{"n":%d,"status":200,%s`+"\n", number, heldFor9s[1:])
}

func TestACallerThatHasItsReplyWakesTheReaderForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, server := scriptedStream(t)
		began := time.Now()
		first := startRead(t.Context(), c, "first")
		wantReadingCaller(t, s)
		second := startRead(t.Context(), c, "second")
		synctest.Wait()
		io.WriteString(server, heldReply(loneReplies+1))
		wantResults(t, nil, first)
		io.WriteString(server, heldReply(loneReplies+2))
		wantResults(t, nil, second)
		if took := time.Since(began); took != 0 {
			t.Errorf("the calls took %v", took)
		}
	})
}

func TestTheReaderContinuesTheLineOfAnInterruptedCaller(t *testing.T) {
	for _, isSecured := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			socket := &halting{Conn: far}
			var server net.Conn = socket
			var options Options
			if isSecured {
				ca := authority.New()
				options.TLS = &tls.Config{RootCAs: ca.Roots()}
				server = tls.Server(socket, &tls.Config{Certificates: []tls.Certificate{ca.Pair("server")}})
			}
			c, s, _ := scriptedOn(t, options, near, server)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			first := startRead(ctx, c, "first")
			wantReadingCaller(t, s)
			second := startRead(t.Context(), c, "second")
			synctest.Wait()
			socket.midway = func() {
				socket.midway = nil
				cancel()
				wantResults(t, context.Canceled, first)
			}
			io.WriteString(server, heldReply(loneReplies+2))
			wantResults(t, nil, second)
		})
	}
}

func TestTheEndOfAStreamFailsAReadingCallerAndTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, s, server := scriptedStream(t)
		first := startAttempt(t.Context(), c, "first")
		wantReadingCaller(t, s)
		second := startAttempt(t.Context(), c, "second")
		synctest.Wait()
		server.Close()
		wantResults(t, io.EOF, first, second)
	})
}

func TestTheEndOfAnIdleStreamIsNoticedAfterTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, server := scriptedStream(t)
		server.Close()
		time.Sleep(readerRest)
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.current != nil {
			t.Error("the next call would use the closed stream")
		}
	})
}

// A reply that nobody reads would show as a timeout, or as a pause until the reader's rest is over.
func TestNoReplyWaitsWhileTheTurnToReadChangesHands(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	server := &streamServer{}
	server.run(t, func(t *testing.T, c *Client) {
		for range 200 {
			var callers sync.WaitGroup
			for range loneReplies {
				must(t, failure(c.Get(t.Context(), "a")))
			}
			for range 1 + random.IntN(2) {
				ctx, cancel := context.WithCancel(t.Context())
				if random.IntN(2) == 0 {
					callers.Go(cancel)
				}
				callers.Go(func() {
					defer cancel()
					if err := failure(c.Get(ctx, "a")); err != nil && !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
				})
			}
			callers.Wait()
			synctest.Wait()
		}
		if took := time.Since(server.began); took != 0 {
			t.Errorf("the calls took %v", took)
		}
	})
}

// interrupted returns its text in parts, each followed by a timeout.
type interrupted struct {
	text      string
	partBytes int
	timesOut  bool
}

func (r *interrupted) Read(b []byte) (int, error) {
	r.timesOut = !r.timesOut
	switch {
	case r.timesOut:
		return 0, os.ErrDeadlineExceeded
	case r.text == "":
		return 0, io.EOF
	}
	n := copy(b, r.text[:min(len(r.text), r.partBytes)])
	r.text = r.text[n:]
	return n, nil
}

func FuzzReadLine(f *testing.F) {
	f.Add(heldLine+"\n\n"+heldLine+"\ncut", uint8(7))
	f.Fuzz(func(t *testing.T, text string, partBytes uint8) {
		in := streamInput{lines: bufio.NewReaderSize(&interrupted{text: text, partBytes: 1 + int(partBytes)}, 16)}
		var got strings.Builder
		for {
			line, err := in.readLine()
			if err == nil {
				fmt.Fprintf(&got, "%s\n", line)
			} else if !errors.Is(err, os.ErrDeadlineExceeded) {
				break
			}
		}
		if want := text[:strings.LastIndex(text, "\n")+1]; got.String() != want && len(text) <= maxResponseBytes {
			t.Errorf("got %q, want %q", got.String(), want)
		}
	})
}
