package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// patience bounds every wait for something that must happen.
const patience = realtime.Hang

// client sends requests as curl -d does.
type client struct {
	t       *testing.T
	base    string
	headers map[string]string
	over    *http.Client
}

func newClient(t *testing.T, addr string) client {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return client{t: t, base: "http://" + addr, over: &http.Client{Transport: transport, Timeout: patience}}
}

func (c client) with(name, value string) client {
	c.headers = map[string]string{name: value}
	return c
}

func (c client) as(token string) client { return c.with("Authorization", "Bearer "+token) }

type response struct {
	reservation
	t       *testing.T
	request string
	status  int // 0: text is a transport error
	header  http.Header
	text    string
}

// do sends "METHOD TARGET [BODY]". A target without a leading slash is below /v1/reservations.
func (c client) do(request string) response { return c.doContext(c.t.Context(), request) }

func (c client) doContext(ctx context.Context, request string) response {
	method, rest, _ := strings.Cut(request, " ")
	target, body, _ := strings.Cut(rest, " ")
	if target[0] != '/' {
		target = "/v1/reservations/" + target
	}
	got := response{t: c.t, request: request}
	r, _ := http.NewRequestWithContext(ctx, method, c.base+target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for name, value := range c.headers {
		r.Header.Set(name, value)
	}
	r.Host = c.headers["Host"]
	resp, err := c.over.Do(r)
	if err != nil {
		got.text = err.Error()
		return got
	}
	defer resp.Body.Close()
	answered.Store(c.base, c.t)
	text, _ := io.ReadAll(resp.Body)
	got.status, got.header, got.text = resp.StatusCode, resp.Header, string(text)
	_ = json.Unmarshal(text, &got.reservation) // other bodies are compared as text
	return got
}

func (c client) start(request string) <-chan response {
	done := make(chan response, 1)
	go func() { done <- c.do(request) }()
	return done
}

func (r response) want(status int, parts ...string) response {
	r.t.Helper()
	ok := r.status == status
	for _, part := range parts {
		ok = ok && strings.Contains(r.text, part)
	}
	if !ok {
		r.t.Fatalf("%.200s: got %d %.600s, want %d with %q", r.request, r.status, r.text, status, parts)
	}
	if status >= 400 && (r.header.Get("Content-Type") != problemType || len(r.text) > 8<<10) {
		r.t.Fatalf("%.200s: got %d bytes with %v, want a short problem", r.request, len(r.text), r.header)
	}
	if retryable := status == 429 || status == 503; retryable != (r.header.Get("Retry-After") != "") {
		r.t.Fatalf("%.200s: status %d has Retry-After %q", r.request, status, r.header.Get("Retry-After"))
	}
	return r
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > patience {
			t.Fatal("timed out waiting until " + what)
		}
		<-time.After(min(5*time.Millisecond+waited/10, 100*time.Millisecond))
	}
}

type fakeBackend struct {
	execute func(context.Context, *Request) Result
	dial    func() (net.Conn, error)
}

func (b fakeBackend) Execute(ctx context.Context, r *Request) Result { return b.execute(ctx, r) }
func (b fakeBackend) DialLeader(context.Context) (net.Conn, error)   { return b.dial() }

// keepWaiting is a backend whose reservations are never granted.
func keepWaiting(ctx context.Context, r *Request) Result {
	select {
	case <-time.After(r.Wait):
		return Result{Outcome: Waiting, Serial: 7, Ahead: -1, PollAfter: 10 * time.Second}
	case <-ctx.Done():
		return Result{Outcome: Unknown}
	}
}

// startAPI serves 40 connections as the leader.
func startAPI(t testing.TB, execute func(context.Context, *Request) Result, clients ...Client) *API {
	a, err := Listen(Config{
		Addr: "127.0.0.1:0", Connections: 40, Clients: clients, Hosts: []string{"node-1"}, MaxLease: 30 * time.Minute,
		Log: slog.New(slog.DiscardHandler), BusyPoll: true,
	}, fakeBackend{execute: execute})
	if err != nil {
		t.Fatal(err)
	}
	a.SetLeader(Leader{Self: true})
	a.Serve()
	t.Cleanup(func() { a.Stop(t.Context()) })
	t.Cleanup(func() { wantDirect(t, a.Addr(), a.Stats().DirectRequests) })
	return a
}

// answered holds, by URL, the latest test whose client got a response there.
var answered sync.Map

// wantDirect fails a test whose clients have missed the way in which real callers are served.
func wantDirect(t testing.TB, addr string, directRequests uint64) {
	by, _ := answered.LoadAndDelete("http://" + addr)
	if by == t && directRequests == 0 && runtime.GOOS == "linux" {
		t.Error("no request was served directly")
	}
}
