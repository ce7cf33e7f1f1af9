package admin

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/penalty"
)

// access decides who may read and who may change (docs/ADMIN.md).
type access struct {
	token atomic.Pointer[credential]
	given bool     // there is one
	names []string // host names of this node, in lower case
	book  *penalty.Book
	began time.Time

	failures *penalty.Log
	refuted  penalty.Refuted

	metricsToken atomic.Pointer[[sha256.Size]byte] // digest of METRICS_TOKEN; nil: none
}

func newAccess(token []byte, names []string) *access {
	a := &access{given: len(token) > 0, book: penalty.NewBook(), began: time.Now()}
	a.logTo(slog.New(slog.DiscardHandler))
	a.setToken(token)
	for _, n := range names {
		if n != "" {
			a.names = append(a.names, strings.ToLower(n))
		}
	}
	return a
}

// logTo says where failures are logged. It must precede the first request.
func (a *access) logTo(log *slog.Logger) { a.failures = penalty.NewFailureLog(log, "admin") }

func (a *access) setMetricsToken(token []byte) {
	if len(token) > 0 {
		a.metricsToken.Store(new(sha256.Sum256(token)))
		a.refuted.Clear()
	}
}

// takesMetricsToken reports whether the node has a metrics token that suffices for r.
func (a *access) takesMetricsToken(r *http.Request) bool {
	return a.metricsToken.Load() != nil && isRead(r) && r.URL.Path == metricsPath
}

func hasDigest(token string, digest *[sha256.Size]byte) bool {
	given := sha256.Sum256([]byte(token))
	return digest != nil && subtle.ConstantTimeCompare(given[:], digest[:]) == 1
}

func bearerToken(r *http.Request) (token string, ok bool) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(token), ok && strings.EqualFold(scheme, "Bearer")
}

// presentedToken also accepts Basic credentials, but only for reads: a browser adds them to the requests of other sites too.
func presentedToken(r *http.Request) (token string, ok bool) {
	user, password, basic := r.BasicAuth()
	if basic && isRead(r) {
		return strings.TrimSpace(cmp.Or(password, user)), true
	}
	return bearerToken(r)
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// opensPage reports whether a browser is navigating, and so can ask its user for the token.
func opensPage(r *http.Request) bool {
	return isRead(r) && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// challenge answers 401. It offers a browser only Basic, because some browsers prompt for nothing after a scheme that they lack.
func challenge(w http.ResponseWriter, r *http.Request, bearer, text string) {
	if opensPage(r) {
		w.Header().Set("WWW-Authenticate", `Basic realm="Ticketing: enter the admin token as the password", charset="UTF-8"`)
		http.Error(w, "reload this page, and enter the admin token as the password, with any user name", http.StatusUnauthorized)
		return
	}
	w.Header().Set("WWW-Authenticate", bearer)
	http.Error(w, text, http.StatusUnauthorized)
}

const metricsPath = "/metrics"

// public are the pages that health checks of other machines may ask for.
var public = []string{"/healthz", "/readyz"}

// summaries are the pages that name no key, holder or buyer. On loopback, they need no token.
var summaries = []string{"/status", metricsPath}

// permit answers a request that may not go on, and says whether it may.
func (a *access) permit(w http.ResponseWriter, r *http.Request) bool {
	provable := a.given || a.takesMetricsToken(r)
	if !a.knows(r.Host) {
		_, presented := presentedToken(r)
		if provable && (presented || opensPage(r)) { // a DNS rebinding page does not have the token
			return a.prove(w, r)
		}
		// A page of somebody else's whose name was made to mean this address must not read what its reader may.
		http.Error(w, "unknown Host: use an IP address, localhost or the node's name, or send the admin token", http.StatusMisdirectedRequest)
		return false
	}
	reads := isRead(r)
	switch {
	case reads && slices.Contains(public, r.URL.Path), isSignIn(r):
		return true
	case reads && onLoopback(r) && (!a.given || slices.Contains(summaries, r.URL.Path)):
		return true
	case !provable && reads:
		http.Error(w, "remote access is disabled; set ADMIN_TOKEN on the node", http.StatusForbidden)
	case !provable:
		http.Error(w, "the admin API is read-only; set ADMIN_TOKEN on the node", http.StatusForbidden)
	default:
		return a.prove(w, r)
	}
	return false
}

// prove checks the token. An address that has tried too many tokens has to wait before its next try counts, unless it
// presents a valid token that is too long to be guessed.
func (a *access) prove(w http.ResponseWriter, r *http.Request) bool {
	token, ok := presentedToken(r)
	if !ok {
		challenge(w, r, `Bearer realm="ticketing"`, "the admin token is missing; send Authorization: Bearer TOKEN, also on loopback")
		return false
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	isAdmin := a.given && hasDigest(token, &a.token.Load().digest)
	isMetrics := hasDigest(token, a.metricsToken.Load())
	exempt := len(token) >= input.StrongTokenBytes && (isAdmin || isMetrics)
	now := time.Since(a.began)
	if wait := a.book.Wait(from.Addr(), now); wait > 0 && !exempt {
		w.Header().Set("Retry-After", strconv.Itoa(int((wait+time.Second-1)/time.Second)))
		http.Error(w, "too many invalid admin tokens from this address; retry later", http.StatusTooManyRequests)
		return false
	}
	if isAdmin {
		return true
	}
	if isMetrics {
		if a.takesMetricsToken(r) {
			return true
		}
		http.Error(w, "the metrics token can read only "+metricsPath+"; send the admin token", http.StatusForbidden)
		return false
	}
	if a.refuted.Add(sha256.Sum256([]byte(token))) {
		a.book.Failed(from.Addr(), now)
	}
	a.failures.Warn(from.Addr())
	if r.Header.Get("X-Requested-With") == "dashboard" { // after a 401, a browser forgets the token that it has from its prompt
		http.Error(w, "invalid admin token", http.StatusForbidden)
		return false
	}
	challenge(w, r, `Bearer realm="ticketing", error="invalid_token"`, "invalid admin token")
	return false
}

// knows says whether a Host header names this node.
func (a *access) knows(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || slices.Contains(a.names, host)
}

// onLoopback says whether a request came to an address that only this machine can connect to.
func onLoopback(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return ok && local.IP.IsLoopback()
}
