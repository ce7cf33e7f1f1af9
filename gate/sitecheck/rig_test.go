package sitecheck

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	staffCode    = "T3WBX7ZC4DMK9NAH"
	presaleCode  = "7K3M9QXAB2CDW4TZ"
	gateSecret   = "a-secret-for-tests-only"
	buyerAddress = "203.0.113.9"
	cdnAddress   = "198.51.100.7"
)

// scenario is a correct site with two gates behind a TLS proxy, and what differs from it.
type scenario struct {
	rule        rule
	gates       func(*testing.T, *gate.Config) // changes both gates
	secondGate  func(*testing.T, *gate.Config)
	options     func(*Options)
	paused      bool
	prepare     func(*testing.T, *clienttest.Server)
	servers     [2]http.Handler // each, if set, answers one gate in place of the server
	shop        http.Handler    // replaces page
	paths       []string        // of the checked pages; nil for /tickets and /cart
	plain       rule            // answers on the site's port for HTTP
	page        string          // the body of the shop's pages
	fails       string          // a part of a failure's line; empty if the site must pass
	warns       string          // a part of a warning's line; if both are empty, only a shop without a key may get one
	says        string          // a part of a line that is OK
	sparesPages bool            // the shop must get no request for a buyer's URL
}

// exchange is a request at the proxy.
type exchange struct {
	*http.Request
	gates, shop http.Handler
}

type reply = *httptest.ResponseRecorder

// rule is a proxy's behavior, after it has set the forwarding headers.
type rule func(exchange) reply

func (x exchange) sendTo(next http.Handler) reply {
	r := httptest.NewRecorder()
	next.ServeHTTP(r, x.Request)
	return r
}

func (x exchange) pass() reply { return x.sendTo(x.gates) }

// ServeHTTP lets a rule that passes nothing on stand in for a shop or a server.
func (r rule) ServeHTTP(w http.ResponseWriter, sent *http.Request) {
	relay(w, r(exchange{Request: sent}))
}

func relay(w http.ResponseWriter, got reply) {
	maps.Copy(w.Header(), got.Header())
	w.WriteHeader(got.Code)
	_, _ = w.Write(got.Body.Bytes()) // the check has ended
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, text string) (path string) {
	path = filepath.Join(t.TempDir(), "file.csv")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// runAll runs the scenarios side by side, whatever the number of cores, because they mostly wait.
func runAll(t *testing.T, scenarios map[string]scenario) {
	slow.Test(t)
	t.Parallel()
	var running sync.WaitGroup
	for name, c := range scenarios {
		running.Go(func() { t.Run(name, c.run) })
	}
	running.Wait()
}

func (c scenario) run(t *testing.T) {
	server := clienttest.NewServer(t)
	server.Freeze()
	server.SetSemaphore("door", 100)
	server.SetSemaphore("other", 100)
	if c.prepare != nil {
		c.prepare(t, server)
	}
	if c.paused {
		must(t, server.Admin().PauseSemaphore(t.Context(), "door"))
	}
	shop := c.startShop(t)
	gates := []string{
		startGate(t, connect(t, server, c.servers[0]), shop.URL, c.gates),
		startGate(t, connect(t, server, c.servers[1]), shop.URL, c.gates, c.secondGate),
	}
	proxy := c.startProxy(t, gates, shop.Config.Handler)

	opts := Options{
		Code: staffCode, Address: netip.MustParseAddr(buyerAddress), RootCAs: x509.NewCertPool(),
		Timeout: 5 * time.Minute, LongPoll: 2 * time.Second,
	}
	opts.RootCAs.AddCert(proxy.Certificate())
	if c.plain != nil {
		plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			relay(w, c.plain(exchange{Request: r, shop: shop.Config.Handler}))
		}))
		t.Cleanup(plain.Close)
		opts.plainOrigin = plain.URL
	}
	if c.paths == nil {
		c.paths = []string{"/tickets", "/cart"}
	}
	for _, path := range c.paths {
		page, err := ParsePage(proxy.URL + path)
		must(t, err)
		opts.Pages = append(opts.Pages, page)
	}
	if c.options != nil {
		c.options(&opts)
	}
	report, err := Run(t.Context(), opts)
	must(t, err)
	c.judge(t, report)

	door, err := server.Reservations().Semaphore(t.Context(), "door")
	must(t, err)
	gatetest.Equal(t, "places taken", door.Inside+door.Waiting, 0)
}

func (c scenario) judge(t *testing.T, report Report) {
	for _, f := range report.Checks {
		if f.Status != OK {
			t.Log(f)
		}
		gatetest.Equal(t, f.Check+" has a cure", f.Cure != "", f.Status != OK)
	}
	for status, part := range map[Status]string{Fail: c.fails, Warn: c.warns, OK: c.says} {
		matches := func(f Finding) bool { return f.Status == status && strings.Contains(f.String(), part) }
		if part != "" && !slices.ContainsFunc(report.Checks, matches) {
			t.Errorf("no line with %s and %q", status, part)
		}
	}
	gatetest.Equal(t, "passed", report.Passed, c.fails == "")
	if c.fails == "" && c.warns == "" {
		c.wantNoWarningButOfTheKey(t, report)
	}
}

func (c scenario) wantNoWarningButOfTheKey(t *testing.T, report Report) {
	_, hasKey := c.shop.(keyedShop)
	for _, f := range report.Checks {
		want := OK
		if f.Check == "signature" && !hasKey {
			want = Warn
		}
		gatetest.Equal(t, f.String(), f.Status, want)
	}
}

func (c scenario) startShop(t *testing.T) *httptest.Server {
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c.shop != nil {
			c.shop.ServeHTTP(w, r)
			return
		}
		if r.URL.Path != "/tickets" && r.URL.Path != "/cart" {
			http.NotFound(w, r)
			return
		}
		if c.sparesPages && r.URL.RawQuery == "" {
			t.Errorf("the shop has served %s", r.URL)
		}
		fmt.Fprint(w, cmp.Or(c.page, "<h1>Shop</h1>"))
	}))
	t.Cleanup(shop.Close)
	return shop
}

// connect returns a client of standIn, or of the server if that is nil.
func connect(t *testing.T, server *clienttest.Server, standIn http.Handler) *reservation.Client {
	if standIn == nil {
		return server.Reservations()
	}
	api := httptest.NewServer(standIn)
	t.Cleanup(api.Close)
	client, err := reservation.New(api.Listener.Addr().String(), reservation.Options{RetryFor: time.Second})
	must(t, err)
	return client
}

func startGate(t *testing.T, server *reservation.Client, shop string, changes ...func(*testing.T, *gate.Config)) (address string) {
	cfg := gate.Config{
		Shop: shop, Semaphore: "door", Secrets: []string{gateSecret}, Staff: writeFile(t, staffCode),
		PlacesPerAddress: 20, Log: slog.New(slog.DiscardHandler),
	}
	for _, change := range changes {
		if change != nil {
			change(t, &cfg)
		}
	}
	g, err := gate.New(cfg, server)
	must(t, err)
	listeners, err := g.Listen("127.0.0.1:0", "127.0.0.1:0")
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(t.Context(), listeners) }) // until the test ends
	t.Cleanup(serving.Wait)
	return listeners.Room.Addr().String()
}

// sentKey is the context key of the headers that the client has sent.
type sentKey struct{}

func (c scenario) startProxy(t *testing.T, gates []string, shop http.Handler) *httptest.Server {
	var turns, delayedTurns atomic.Int64
	quiet := log.New(io.Discard, "", 0)
	balancer := &httputil.ReverseProxy{Transport: &http.Transport{}, ErrorLog: quiet, Rewrite: func(p *httputil.ProxyRequest) {
		turn := &turns
		if strings.Contains(p.In.URL.RawQuery, "delay_") { // long polls run beside the rest, whose order must be fixed
			turn = &delayedTurns
		}
		p.SetURL(&url.URL{Scheme: "http", Host: gates[int(turn.Add(1))%len(gates)]})
		p.Out.Host, p.Out.Header = p.In.Host, p.In.Header.Clone()
	}}
	if c.rule == nil {
		c.rule = exchange.pass
	}
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.ContentLength != 0 || strings.Contains(fmt.Sprint(r.URL, r.Header), staffCode) {
			t.Errorf("a request that no shop may get: %s %s %v", r.Method, r.URL, r.Header)
		}
		r = r.Clone(context.WithValue(r.Context(), sentKey{}, r.Header))
		for _, name := range []string{"Forwarded", "X-Forwarded-Host", "X-Real-Ip"} {
			r.Header.Del(name)
		}
		r.Header.Set("X-Forwarded-For", buyerAddress)
		r.Header.Set("X-Forwarded-Proto", "https")

		relay(w, c.rule(exchange{r, balancer, shop}))
	}))
	proxy.EnableHTTP2, proxy.Config.ErrorLog = true, quiet
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	return proxy
}
