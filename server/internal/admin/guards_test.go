package admin

import (
	"context"
	"crypto/sha256"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

var onAnotherHost, onThisHost = &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}

func TestNoAlteredTokenIsAccepted(t *testing.T) {
	bearer := func(r *http.Request, token string) { r.Header.Set("Authorization", "Bearer "+token) }
	password := func(r *http.Request, token string) { r.SetBasicAuth("anyone", token) }
	user := func(r *http.Request, token string) { r.SetBasicAuth(token, "") }
	for name, c := range map[string]struct {
		method, path, token string
		present             func(*http.Request, string)
	}{
		"a change":      {"POST", "/keys/k/release", adminToken, bearer},
		"a read":        {"GET", "/keys", adminToken, bearer},
		"as a password": {"GET", "/keys", adminToken, password},
		"as a user":     {"GET", "/keys", adminToken, user},
		"the metrics":   {"GET", metricsPath, metricsToken, bearer},
	} {
		// Each try has a new node, where the address has no penalty that would hide a match.
		permits := func(token string) bool {
			r := requestTo(c.method, c.path, onAnotherHost)
			c.present(r, token)
			return newBackups(adminToken).access.permit(httptest.NewRecorder(), r)
		}
		if !permits(c.token) {
			t.Errorf("%s: the token itself is rejected", name)
		}
		for _, altered := range seeds.Altered(c.token) {
			if permits(altered) {
				t.Fatalf("%s: %q is accepted", name, altered)
			}
		}
	}
}

func TestEveryBitOfATokensDigestIsCompared(t *testing.T) {
	digest := sha256.Sum256([]byte(adminToken))
	for _, flipped := range seeds.Flipped(digest[:]) {
		if hasDigest(adminToken, (*[sha256.Size]byte)(flipped)) {
			t.Fatalf("%x passes for %x", flipped, digest)
		}
	}
}

// These have the routes of a sale registered. A call of any of their methods panics.
type (
	unusedSemaphores   struct{ Semaphores }
	unusedReservations struct{ Reservations }
)

// everyRoute returns pages without a working source, and a request for each route but the probes.
func everyRoute(t *testing.T, source Source) (*pages, []string) {
	p := newPages(t.Context(), source, Config{
		Log: slog.New(slog.DiscardHandler), Semaphores: unusedSemaphores{}, Reservations: unusedReservations{},
		Backup: func(io.Writer) error { return nil },
	})
	routes := []string{
		"GET /", "GET /live", "GET /metrics", "GET /status", "GET /keys", "GET /keys/k", "POST /keys/k/release", "GET /holds",
		"GET /backup", "GET /audit", "GET /watch", "GET /healthz/../keys", "GET /readyz/x", "POST /healthz",
	}
	for pattern := range p.saleRoutes() {
		routes = append(routes, strings.NewReplacer("{name}", "door", "{id}", "cart").Replace(pattern))
	}
	return p, routes
}

// statusForALeaver serves a request whose caller has left, so that a stream ends at once.
func statusForALeaver(h http.Handler, r *http.Request) int {
	ctx, cancel := context.WithCancel(r.Context())
	cancel()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r.WithContext(ctx))
	return w.Code
}

func TestEveryRouteNeedsItsToken(t *testing.T) {
	p, routes := everyRoute(t, &pageSource{})
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		want := func(status int, nodeToken string, at *net.TCPAddr, change func(*http.Request)) {
			t.Helper()
			r := requestTo(method, path, at)
			change(r)
			if got := statusForALeaver(p.forOperators(newBackups(nodeToken).access), r); got != status {
				t.Errorf("%s at %v with %v: got %d, want %d", route, at.IP, r.Header, got, status)
			}
		}
		with := func(token string) func(*http.Request) {
			return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
		}
		anonymous := func(*http.Request) {}

		want(http.StatusUnauthorized, adminToken, onAnotherHost, anonymous)
		want(http.StatusUnauthorized, adminToken, onAnotherHost, with("wrong"))
		want(http.StatusMisdirectedRequest, adminToken, onThisHost, func(r *http.Request) { r.Host = "rebound.example" })
		want(http.StatusUnauthorized, adminToken, onThisHost, func(r *http.Request) {
			r.Host = "rebound.example"
			with("wrong")(r)
		})
		if path == metricsPath {
			want(http.StatusUnauthorized, "", onAnotherHost, with(""))
			continue
		}
		want(http.StatusForbidden, adminToken, onAnotherHost, with(metricsToken))
		want(http.StatusForbidden, "", onAnotherHost, with(""))
		if method != http.MethodGet || path == "/backup" {
			want(http.StatusUnauthorized, adminToken, onThisHost, anonymous)
			want(http.StatusForbidden, "", onThisHost, with(""))
		}
		if method != http.MethodGet { // a browser adds its password to the requests of other sites
			want(http.StatusUnauthorized, adminToken, onThisHost, func(r *http.Request) { r.SetBasicAuth("", adminToken) })
		}
	}
}

type followerSource struct{ pageSource }

func (*followerSource) Leads() bool { return false }

func TestOnlyALeaderAnswersOtherMembers(t *testing.T) {
	p, routes := everyRoute(t, &followerSource{})
	for _, route := range append(routes, "GET "+newsPath) {
		method, path, _ := strings.Cut(route, " ")
		if got := statusForALeaver(p.forMembers(), requestTo(method, path, onAnotherHost)); got != http.StatusServiceUnavailable {
			t.Errorf("%s: got %d", route, got)
		}
	}
}

func TestAReplacedTokenStopsWorking(t *testing.T) {
	p := &Pages{access: newBackups(adminToken).access}
	p.SetToken([]byte("the next admin token"))
	p.SetMetricsToken([]byte("the next metrics token"))
	p.SetToken(nil)
	p.SetMetricsToken(nil)
	for token, want := range map[string]bool{
		adminToken: false, metricsToken: false, "": false, "the next admin token": true, "the next metrics token": true,
	} {
		r := requestTo(http.MethodGet, metricsPath, onAnotherHost)
		r.Header.Set("Authorization", "Bearer "+token)
		if got := p.access.permit(httptest.NewRecorder(), r); got != want {
			t.Errorf("%q: permitted %v", token, got)
		}
	}
}

func TestEveryRouteWaitsForAPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, routes := everyRoute(t, &pageSource{})
		for _, places := range []chan struct{}{p.requests, p.listings, p.streams} {
			for range cap(places) {
				places <- struct{}{}
			}
		}
		for _, route := range routes {
			method, path, _ := strings.Cut(route, " ")
			if path == "/backup" || strings.HasPrefix(path, "/healthz") {
				continue
			}
			r, w := requestTo(method, path, onThisHost), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+adminToken)
			p.forOperators(newAccess([]byte(adminToken), nil)).ServeHTTP(w, r)
			if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "too many") {
				t.Errorf("%s: got %d %q", route, w.Code, w.Body)
			}
		}
	})
}

func TestOnlyOneOfConcurrentBackupsIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sending atomic.Int64
		finish := make(chan struct{})
		defer close(finish)
		b := newBackups(adminToken)
		b.write = func(io.Writer) error {
			sending.Add(1)
			<-finish
			return nil
		}
		for range 3 {
			go backupStatus(b, adminToken) // ends with the test
			synctest.Wait()
		}
		if n := sending.Load(); n != 1 {
			t.Errorf("%d backups are being sent", n)
		}
	})
}
