package admin

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// Who may read and change, from this machine and from another (docs/ADMIN.md).
func TestAccess(t *testing.T) {
	const right, wrong = "Authorization: Bearer " + adminToken, "Authorization: Bearer no"
	local, off := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}
	for _, c := range []struct {
		token   string // of the node
		at      *net.TCPAddr
		request string
		headers []string
		want    int // 0: it may go on
	}{
		{"", local, "GET /keys", nil, 0}, {"", local, "POST /keys/k/release", nil, 403}, {"", local, "POST /keys/k/release", []string{right}, 403},
		{"", off, "GET /healthz", nil, 0}, {"", off, "GET /readyz", nil, 0}, {"", off, "POST /readyz", nil, 403}, {"", off, "GET /metrics", nil, 403},
		{adminToken, local, "GET /keys", nil, 401}, {adminToken, local, "GET /keys", []string{wrong}, 401}, {adminToken, local, "DELETE /keys", nil, 401},
		{adminToken, local, "POST /keys/k/release", []string{right}, 0}, {adminToken, local, "POST /keys/k/release", []string{wrong}, 401},
		{adminToken, off, "GET /keys", nil, 401}, {adminToken, off, "GET /keys", []string{right}, 0}, {adminToken, off, "GET /healthz", nil, 0},
		{adminToken, off, "GET /", []string{wrong}, 401}, {adminToken, off, "GET /", []string{"Authorization: Basic " + adminToken}, 401},
		{"", local, "GET /keys", []string{"Host: evil.example"}, 421}, {adminToken, off, "GET /healthz", []string{"Host: evil.example:80"}, 421},
		{adminToken, off, "GET /healthz", []string{"Host: Node-1.:80"}, 0}, {"", local, "GET /keys", []string{"Host: [::1]:5280"}, 0},
		{"", local, "GET /keys", []string{"Host: localhost:5280"}, 0}, {"", local, "GET /keys", []string{"Host: 127.0.0.1.evil.example"}, 421},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, w := requestTo(method, path, c.at), &answered{header: http.Header{}}
		for _, h := range c.headers {
			name, value, _ := strings.Cut(h, ": ")
			if r.Header.Set(name, value); name == "Host" {
				r.Host = value
			}
		}
		ok := newAccess([]byte(c.token), []string{"node-1", ""}).permit(w, r)
		if w.status != c.want || ok != (c.want == 0) {
			t.Errorf("token %q at %v: %s %q: %d, may go on %v; want %d", c.token, c.at.IP, c.request, c.headers, w.status, ok, c.want)
		}
	}
}

// requestTo is a request that has come to an address of this node.
func requestTo(method, path string, at *net.TCPAddr) *http.Request {
	r, err := http.NewRequest(method, "http://127.0.0.1"+path, nil)
	if err != nil {
		panic(err) // a bad line of a test
	}
	r.RemoteAddr = "10.9.8.7:1234"
	return r.WithContext(contextWithLocal(r.Context(), at))
}

type answered struct {
	header http.Header
	status int
}

func (a *answered) Header() http.Header         { return a.header }
func (a *answered) Write(b []byte) (int, error) { return len(b), nil }
func (a *answered) WriteHeader(status int)      { a.status = status }

// After ten wrong tokens a minute an address has to wait, even with the right one if that is short; others do not.
func TestWrongAdminTokensAreHeldBack(t *testing.T) { synctest.Test(t, wrongAdminTokensAreHeldBack) }

func wrongAdminTokensAreHeldBack(t *testing.T) {
	const adminToken = "fifteen letters"
	a, at := newAccess([]byte(adminToken), nil), &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	try := func(from, token string) int {
		r, w := requestTo("POST", "/", at), &answered{header: http.Header{}}
		r.RemoteAddr = from
		r.Header.Set("Authorization", "Bearer "+token)
		a.permit(w, r)
		return w.status
	}
	for i := range 11 {
		if got := try("10.0.0.1:1", fmt.Sprint("wrong ", i)); got != http.StatusUnauthorized {
			t.Fatalf("wrong token %d: %d", i+1, got)
		}
	}
	if got := try("10.0.0.1:2", adminToken); got != http.StatusTooManyRequests {
		t.Errorf("the right token after eleven wrong ones: %d, want 429", got)
	}
	if got := try("10.0.0.2:1", adminToken); got != 0 {
		t.Errorf("from another address: %d, want that it may go on", got)
	}
	a.began = a.began.Add(-time.Second) // a second later
	if got := try("10.0.0.1:2", adminToken); got != 0 {
		t.Errorf("the right token a second later: %d, want that it may go on", got)
	}
}

func TestOnlyValidLongTokensPassAnAddressThatMustWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const long, short = "sixteen letters.", "fifteen letters"
		a := newAccess([]byte(long), nil)
		a.setMetricsToken([]byte(adminToken))
		try := func(token string) int {
			r, w := requestTo("GET", metricsPath, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}), &answered{header: http.Header{}}
			r.Header.Set("Authorization", "Bearer "+token)
			a.permit(w, r)
			return w.status
		}
		want := func(status int, tokens ...string) {
			t.Helper()
			for _, token := range tokens {
				if got := try(token); got != status {
					t.Errorf("%q: %d, want %d", token, got, status)
				}
			}
		}
		for i := range 10 {
			want(http.StatusUnauthorized, fmt.Sprint("guess ", i))
		}
		want(http.StatusUnauthorized, "the former admin token")
		want(0, long, adminToken)
		want(http.StatusTooManyRequests, "the former admin token", "wrong")

		a.setMetricsToken([]byte(short))
		want(0, long)
		want(http.StatusTooManyRequests, short, short+"    ", "wrong")
	})
}

func contextWithLocal(ctx context.Context, at *net.TCPAddr) context.Context {
	return context.WithValue(ctx, http.LocalAddrContextKey, at)
}

// Over TLS a connection counts as silent while it is idle, and not while it is answered.
func TestPagesOverTLS(t *testing.T) {
	certified := httptest.NewTLSServer(nil) // for its certificate
	defer certified.Close()
	p, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.Serve(&pageSource{}, Config{TLS: &tls.Config{Certificates: certified.TLS.Certificates}, Log: slog.New(slog.DiscardHandler)})
	defer p.Stop(t.Context())
	client := certified.Client()
	defer client.CloseIdleConnections()
	for range 2 * maxConnections { // each on a connection of its own
		req, _ := http.NewRequest("GET", "https://"+p.Addr()+"/healthz", nil)
		req.Close = true
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s", resp.Status)
		}
	}
	if resp, err := http.Get("http://" + p.Addr() + "/healthz"); err == nil {
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			t.Error("it answers without TLS")
		}
	}
}

// A request whose body never comes is answered at once: all places could be taken by such, and then no probe gets through.
func TestARequestWithoutItsBody(t *testing.T) {
	_, url := startPages(t)
	c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(realtime.Limit(readTime - time.Second)))
	_, _ = io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n") // the deadline tells
	if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%+v, %v", resp, err)
	}
}
