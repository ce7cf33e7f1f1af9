package gate

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	secret   = "a-secret-for-tests-only"
	navigate = "Sec-Fetch-Mode: navigate"
	fetch    = "Sec-Fetch-Mode: cors"
)

// site is a shop and a server with a frozen clock, which its gates share.
type site struct {
	t       *testing.T
	server  *clienttest.Server
	shop    *gatetest.Shop
	shopURL string
	apiURL  string
	api     atomic.Pointer[http.Handler] // what the gates reach as their server
	gates   []*testGate
	log     syncBuffer
	prepare func(*Gate) // if set, it changes each new gate before that serves
}

type testGate struct {
	*Gate
	room            *room   // nil unless it is the root
	season          *season // likewise
	site            *site
	url, monitoring string
	stop            func()
}

type syncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL
}

func newSite(t *testing.T, capacity int) *site {
	t.Parallel()
	s := &site{t: t, server: clienttest.NewServer(t), shop: gatetest.NewShop()}
	s.server.Freeze()
	s.server.SetSemaphore("door", capacity)
	s.connect(s.server)
	s.shopURL = serve(t, s.shop)
	s.apiURL = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*s.api.Load()).ServeHTTP(w, r) }))
	return s
}

func (s *site) connect(server *clienttest.Server) {
	target, _ := url.Parse(server.URL())
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{} // parallel tests close the connections of the default one
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	s.replaceServer(proxy.ServeHTTP)
}

func (s *site) replaceServer(f http.HandlerFunc) { s.api.Store(new(http.Handler(f))) }

func (s *site) failWith(status int) {
	s.replaceServer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
}

func (s *site) gate(changes ...func(*Config)) *testGate {
	s.t.Helper()
	cfg := Config{
		Shop: s.shopURL, Semaphore: "door", Secrets: []string{secret}, Open: []string{gatetest.Open}, Done: gatetest.Done,
		Now: s.server.Now, Log: slog.New(slog.NewTextHandler(&s.log, nil)),
		timeouts: timeouts{call: realtime.Hang, hold: realtime.Hang, firstCheck: realtime.Hang},
	}
	for _, change := range changes {
		change(&cfg)
	}
	client, err := reservation.New(s.apiURL, reservation.Options{Coalesce: true, RetryFor: time.Millisecond})
	must(s.t, err)
	s.t.Cleanup(client.Close)
	if cfg.Mode != Enforce {
		client = nil
	}
	g, err := New(cfg, client)
	must(s.t, err)
	if s.prepare != nil {
		s.prepare(g)
	}
	listeners, err := g.Listen("127.0.0.1:0", "127.0.0.1:0")
	must(s.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- g.Serve(ctx, listeners) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-served; err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(stop)
	started := &testGate{Gate: g, site: s, url: "http://" + listeners.Room.Addr().String(), monitoring: "http://" + listeners.Monitoring.Addr().String(), stop: stop}
	started.room, _ = g.root.(*room)
	started.season, _ = g.root.(*season)
	s.gates = append(s.gates, started)
	return started
}

// settle waits for the gates' renewals and releases.
func (s *site) settle() {
	for _, g := range s.gates {
		g.server.Wait()
	}
}

func (s *site) pause() { must(s.t, s.server.Admin().PauseSemaphore(s.t.Context(), "door")) }

func (s *site) advance(d time.Duration) {
	s.settle()
	s.server.Advance(d)
}

func (s *site) wantRoom(inside, waiting int) {
	s.t.Helper()
	s.settle()
	door, err := s.server.Reservations().Semaphore(s.t.Context(), "door")
	must(s.t, err)
	if door.Inside != inside || door.Waiting != waiting {
		s.t.Fatalf("%d inside and %d waiting, want %d and %d", door.Inside, door.Waiting, inside, waiting)
	}
}

func (s *site) wantShopUntouched() {
	s.t.Helper()
	if reached := s.shop.Requests(); len(reached) > 0 {
		s.t.Fatalf("reached the shop: %v", reached)
	}
}

func (s *site) wantLog(text string, count int) {
	s.t.Helper()
	equal(s.t, "occurrences of "+text+" in:\n"+s.log.String(), strings.Count(s.log.String(), text), count)
}

func (g *testGate) browser() *gatetest.Browser { return &gatetest.Browser{T: g.site.t, URL: g.url} }

// as returns a browser at this gate with a copy of b's cookie.
func (g *testGate) as(b *gatetest.Browser) *gatetest.Browser {
	return &gatetest.Browser{T: b.T, URL: g.url, Cookie: b.Cookie}
}

// ticketed returns a browser that has a ticket, and no place yet.
func (g *testGate) ticketed() *gatetest.Browser {
	b := g.browser()
	want(g.site.t, b.Send("GET", "/", navigate), 302, "Set-Cookie: ")
	return b
}

func (g *testGate) admitted() *gatetest.Browser {
	g.site.t.Helper()
	b := g.browser()
	want(g.site.t, b.Visit("/"), 200, "<h1>Shop")
	return b
}

func (g *testGate) waiter() *gatetest.Browser {
	g.site.t.Helper()
	b := g.browser()
	want(g.site.t, b.Visit("/"), 429, `"state":"waiting"`)
	return b
}

func passes(b *gatetest.Browser) bool {
	b.T.Helper()
	return b.Send("POST", "/echo", fetch).Status == 200
}

func (a *allowance) inUse() int { return int(a.used.Load()) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// want checks the status, and that each part occurs in the headers or the visible body. It also checks the rule for all of the gate's
// own responses.
func want(t testing.TB, r gatetest.Response, status int, parts ...string) {
	t.Helper()
	var text strings.Builder
	r.Header.Write(&text)
	visible, _, _ := strings.Cut(r.Body, `id="ticketing-page"`) // the script's data holds every text
	text.WriteString(visible)
	if r.Status != status {
		t.Fatalf("status %d, want %d:\n%s", r.Status, status, &text)
	}
	if r.Header.Get(stateHeader) != "" {
		parts = append(parts, "Cache-Control: private, no-store\r\n")
	}
	for _, part := range parts {
		if !strings.Contains(text.String(), part) {
			t.Fatalf("no %q in:\n%s", part, &text)
		}
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(realtime.Hang); !condition(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until", what)
		}
	}
}
