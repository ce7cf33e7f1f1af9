package admin

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// permitsAfter changes a GET of /status, and asks a new node, at which no address has a penalty.
func permitsAfter(at *net.TCPAddr, change func(*http.Request)) bool {
	a := newAccess([]byte(adminToken), []string{"Node-1.example", ""})
	a.setMetricsToken([]byte(metricsToken))
	r := requestTo(http.MethodGet, "/status", at)
	change(r)
	return a.permit(httptest.NewRecorder(), r)
}

func TestSimilarHostsNeedTheToken(t *testing.T) {
	knows := func(host string) bool { return permitsAfter(onThisHost, func(r *http.Request) { r.Host = host }) }
	for _, name := range []string{"localhost", "node-1.example"} {
		seeds.OnlyInAnyCase(t, "the host", name, knows, name+".", name+":1")
		seeds.OnlyInAnyCase(t, "the host with a port", name, func(host string) bool { return knows(host + ":80") }, name+".")
	}
	for _, host := range []string{"127.0.0.1.example", "127.0.0.1x", "x127.0.0.1", "127.0.0", "[::1].example", "localhost..", "localhost.localdomain"} {
		if knows(host) {
			t.Errorf("%q is known", host)
		}
	}
}

func TestSimilarPathsNeedTheAdminToken(t *testing.T) {
	for path, token := range map[string]string{"/healthz": "", "/readyz": "", metricsPath: metricsToken} {
		permits := func(method, path string) bool {
			return permitsAfter(onAnotherHost, func(r *http.Request) {
				r.Method, r.URL.Path = method, path
				r.Header.Set("Authorization", "Bearer "+token)
			})
		}
		seeds.Only(t, "the path", path, func(path string) bool { return permits(http.MethodGet, path) })
		seeds.Only(t, "the method", http.MethodHead, func(method string) bool { return permits(method, path) })
	}
}

func TestLoopbackReadsOnlySummariesWithoutTheToken(t *testing.T) {
	permits := func(path string) bool {
		return permitsAfter(onThisHost, func(r *http.Request) { r.URL.Path = path })
	}
	for _, path := range []string{"/healthz", "/readyz", "/status", metricsPath} {
		seeds.Only(t, "the path", path, permits)
	}
	for _, path := range []string{
		"/", "/live", "/keys", "/keys/status", "/status/../keys", "/holds", "/audit", "/watch", "/backup", "/semaphores", "/reservations/cart",
	} {
		r, w := requestTo(http.MethodGet, path, onThisHost), httptest.NewRecorder()
		a := newAccess([]byte(adminToken), nil)
		if a.permit(w, r) || w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "Authorization: Bearer") {
			t.Errorf("%s without the token: %d %s", path, w.Code, w.Body)
		}
		r.Header.Set("Authorization", "Bearer "+adminToken)
		if !a.permit(httptest.NewRecorder(), r) {
			t.Errorf("%s is refused with the token", path)
		}
	}
}

func TestOnlyReadsPassWithoutABearerToken(t *testing.T) {
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "get"} {
		local := permitsAfter(onThisHost, func(r *http.Request) { r.Method = method })
		basic := permitsAfter(onAnotherHost, func(r *http.Request) {
			r.Method = method
			r.SetBasicAuth("", adminToken)
		})
		if reads := method == "GET" || method == "HEAD"; local != reads || basic != reads {
			t.Errorf("%s: on loopback %t, with a password %t", method, local, basic)
		}
	}
	with := func(value string) bool {
		return permitsAfter(onAnotherHost, func(r *http.Request) { r.Header.Set("Authorization", value) })
	}
	seeds.OnlyInAnyCase(t, "the scheme", "Bearer", func(scheme string) bool { return with(scheme + " " + adminToken) })
	seeds.Only(t, "the token", adminToken, func(token string) bool { return with("Bearer " + token) })
}

// A proxy on this host and a forged header both make the client look local. Only the node's own address counts.
func TestOnlyALoopbackListenerReadsWithoutAToken(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1": true, "127.255.255.254": true, "::1": true, "::ffff:127.0.0.1": true,
		"126.255.255.255": false, "128.0.0.0": false, "0.0.0.0": false, "::": false, "::2": false, "1::1": false,
		"192.168.0.1": false, "fd00::1": false, "fe80::1": false,
	} {
		got := permitsAfter(&net.TCPAddr{IP: net.ParseIP(address)}, func(r *http.Request) {
			r.RemoteAddr = "127.0.0.1:1"
			r.Header.Set("X-Forwarded-For", "127.0.0.1")
		})
		if got != want {
			t.Errorf("at %s: permitted %t", address, got)
		}
	}
}

func TestNoRequestInheritsTheTokenOfTheOneBefore(t *testing.T) {
	a := newBackups(adminToken).access
	for _, c := range []struct {
		path, token string
		want        bool
	}{{"/keys", adminToken, true}, {"/keys", "", false}, {metricsPath, metricsToken, true}, {"/keys", metricsToken, false}, {metricsPath, "", false}} {
		r := requestTo(http.MethodGet, c.path, onAnotherHost)
		r.Header.Set("Authorization", "Bearer "+c.token)
		if got := a.permit(httptest.NewRecorder(), r); got != c.want {
			t.Errorf("%s with %q: permitted %t", c.path, c.token, got)
		}
	}
}

func TestAForcedReleaseNamesExactlyItsKey(t *testing.T) {
	for _, want := range append(seeds.Near("a/release"), "a/release") {
		got, ok := keyOf(httptest.NewRequest(http.MethodPost, "/keys/"+url.PathEscape(want)+"/release?key=other", nil), "/release")
		if got != want || ok != (want != "") {
			t.Errorf("got %q and %t, want %q", got, ok, want)
		}
	}
	seeds.Only(t, "the route", "/release", func(end string) bool {
		key, ok := keyOf(&http.Request{URL: &url.URL{Path: "/keys/seat" + end}}, "/release")
		return ok && key == "seat"
	})
}

func TestKeysAreFilteredByTheExactPrefix(t *testing.T) {
	matches := keyFilter{prefix: "sale/"}.matcher(nil)
	seeds.OnlyWithPrefix(t, "the key", "sale/", func(key string) bool { return matches([]byte(key)) })
}

// oneSemaphore lists only shop/door.
type oneSemaphore struct{ Semaphores }

func (oneSemaphore) Revision() uint64 { return 1 }

func (oneSemaphore) Changes(uint64) ([]locktable.SemaphoreChange, uint64) { return nil, 1 }

func (oneSemaphore) List() []locktable.SemaphoreView {
	return []locktable.SemaphoreView{{Name: "shop/door"}}
}

func TestSemaphoresAndTheirPermitsAreFilteredExactly(t *testing.T) {
	const name = "shop/door"
	seeds.Agree(t, "the prefix", name, func(prefix string) bool {
		w := httptest.NewRecorder()
		(&pages{semaphores: oneSemaphore{}}).listSemaphores(w, httptest.NewRequest(http.MethodGet, "/semaphores?prefix="+url.QueryEscape(prefix), nil))
		return strings.Contains(w.Body.String(), name)
	}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })

	matches := keyFilter{withoutPermits: true}.matcher(oneSemaphore{})
	seeds.Only(t, "a permit", name+"#1", func(key string) bool { return !matches([]byte(key)) }, name+"#10")
	matches = keyFilter{prefix: "sale/", withoutPermits: true}.matcher(oneSemaphore{})
	seeds.OnlyWithPrefix(t, "the key", "sale/", func(key string) bool { return matches([]byte(key)) })
}
