package gate

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

type rawConn struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

// dial opens a connection and sends text, in which a line feed stands for CRLF.
func (g *testGate) dial(text string) *rawConn {
	t := g.site.t
	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(realtime.Hang))
	io.WriteString(conn, strings.ReplaceAll(text, "\n", "\r\n"))
	return &rawConn{conn, t, bufio.NewReader(conn)}
}

func (c *rawConn) response() gatetest.Response {
	c.t.Helper()
	r, err := http.ReadResponse(c.in, nil)
	must(c.t, err)
	body, err := io.ReadAll(r.Body)
	must(c.t, err)
	return gatetest.Response{Status: r.StatusCode, Header: r.Header, Body: string(body)}
}

func headerLines(n int) (lines string) {
	for i := range n {
		lines += fmt.Sprintf("X%d:\n", i)
	}
	return lines
}

func TestLinesOfABodyAreNoHeaders(t *testing.T) {
	c := newSite(t, 0).gate(func(c *Config) { c.Open = []string{"/upload"} }).dial("")
	for range 3 {
		fmt.Fprint(c, "POST /upload HTTP/1.1\r\nHost: shop\r\nContent-Length: 9000\r\n\r\n", strings.Repeat("\n", 9000))
		want(t, c.response(), 200, "9000")
	}
}

func TestBadRequestsReachNothing(t *testing.T) {
	s := newSite(t, 10)
	g := s.gate()
	s.pause()
	rest := " HTTP/1.1\nHost: shop\n" + navigate + "\n"
	cases := map[string]int{
		"GET /" + rest + "X: " + strings.Repeat("x", 2*maxHeaderBytes) + "\n\n": 431,
		"GET /" + rest + headerLines(maxHeaderLines) + "\n":                     431,
		"GET /%zz" + rest + "\n":                                                400,
		"GET /gig#/static/" + rest + "\n":                                       400,
		"GET mailto:x" + rest + "\n":                                            400,
		"OPTIONS *" + rest + "Content-Length: 9\n\n":                            400,
		"CONNECT shop:80" + rest + "\n":                                         400,
		"GET /" + rest + "Content-Length: 1\nContent-Length: 2\n\n":             400,
		"\x16\x03\x01\x02\x00\n\n":                                              400,
		"GET /.gate/x" + rest + "\n":                                            404,
		"GET /%2egate/../static/" + rest + "\n":                                 404,

		// These never send the rest.
		"GET /" + rest + headerLines(maxHeaderLines): 431,
		"GET /" + rest:                                               408,
		"GET /" + rest + "Content-Length: 9\n\n":                     429,
		"POST /order" + rest + "Transfer-Encoding: chunked\n\n":      303,
		"POST " + pollRoute + rest + "Content-Length: 999999999\n\n": 413,
	}
	conns := map[string]*rawConn{}
	for text := range cases {
		conns[text] = g.dial(text)
	}
	for text, status := range cases {
		equal(t, fmt.Sprintf("status of %.40q", text), conns[text].response().Status, status)
	}
	s.wantRoom(0, 0)
	s.wantShopUntouched()
	want(t, g.dial("POST /static/x"+rest+"Transfer-Encoding: chunked\n\nzz\n").response(), 400)
}

func TestShopRespondsBeforeTheBodyArrives(t *testing.T) {
	s := newSite(t, 0)
	hasty := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusMethodNotAllowed)
	}))
	g := s.gate(func(c *Config) { c.Shop = hasty })
	const request = "POST /static/x HTTP/1.1\nHost: shop\nContent-Length: 9\n"
	for _, stalled := range []*rawConn{g.dial(request + "\nx"), g.dial(request + "Connection: close\n\nx")} {
		want(t, stalled.response(), 405)
		_, err := io.ReadAll(stalled.in)
		must(t, err)
	}
}

func TestCompleteUploadIgnoresItsClosing(t *testing.T) {
	body := &upload{source: io.NopCloser(strings.NewReader("paid=1")), conn: http.NewResponseController(httptest.NewRecorder())}
	_, err := io.ReadAll(body)
	must(t, err)
	body.source = io.NopCloser(iotest.ErrReader(http.ErrBodyReadAfterClose))
	_, err = body.Read(make([]byte, 1))
	equal(t, "read after the end", err, io.EOF)
}

func TestForwardedHeaders(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(c *Config) { c.Open, c.TrustedProxies = []string{"/echo"}, []string{"192.0.2.0/24", "2001:db8::1"} })
	const uri = "/echo?a=1;b=%zz"
	send := func(peer, uri string) *httptest.ResponseRecorder {
		r := httptest.NewRequest("GET", uri, nil)
		r.RemoteAddr, r.Host = peer, "tickets.example"
		r.Header = http.Header{
			"X-Forwarded-For": {"198.51.100.7"}, "X-Forwarded-Proto": {"https"}, "X-Forwarded-Port": {"443"}, "X_forwarded_for": {"x"},
			"Sec-Fetch-Mode": {"navigate"},
		}
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		return w
	}
	const kept = "198.51.100.7 https 443 x"
	for peer, headers := range map[string]string{
		"127.0.0.1:1": kept, "10.1.2.3:1": kept, "[fd00::1]:1": kept, "192.0.2.7:1": kept, "[2001:db8::1]:1": kept,
		"203.0.113.9:1": "203.0.113.9 http  ",
	} {
		var got gatetest.Request
		must(t, json.NewDecoder(send(peer, uri).Body).Decode(&got))
		h := got.Header.Get
		equal(t, "headers from "+peer, strings.Join([]string{h("X-Forwarded-For"), h("X-Forwarded-Proto"), h("X-Forwarded-Port"), h("X_forwarded_for")}, " "), headers)
		equal(t, "URL", got.Host+got.URI, "tickets.example"+uri)
		equal(t, "added Accept-Encoding", h("Accept-Encoding"), "")
		equal(t, "Secure for "+peer, strings.Contains(send(peer, "/").Header().Get("Set-Cookie"), "Secure"), headers == kept)
	}
}

func TestMarkPrivate(t *testing.T) {
	for given, marked := range map[string]string{
		"":                                "private",
		"no-store":                        "private, no-store",
		"Public,max-age=60, S-MaxAge=600": "private, max-age=60",
		`private="Set-Cookie", no-cache`:  "private, no-cache",
	} {
		r := &http.Response{Header: http.Header{"Cache-Control": {given}, "Surrogate-Control": {"max-age=60"}}}
		(&exchange{request: &request{}, verdict: passAdmitted}).markPrivate(r)
		equal(t, given, fmt.Sprint(r.Header), "map[Cache-Control:["+marked+"]]")
	}

	page := &request{r: &http.Request{Header: http.Header{"Accept": {"text/html"}}}}
	unchanged := &http.Response{StatusCode: http.StatusNotModified, Header: http.Header{"Cache-Control": {"max-age=60"}}}
	(&exchange{request: page, verdict: passAdmitted}).markPrivate(unchanged)
	equal(t, "a revalidated page", unchanged.Header.Get("Cache-Control"), "private, max-age=60, no-cache")
}

func TestShopDown(t *testing.T) {
	s := newSite(t, 1)
	broken := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	g := s.gate(func(c *Config) { c.Shop = broken })
	b := g.browser()
	want(t, b.Visit("/gig"), 502, "The shop is not responding", `href="/gig"`)
	form := b.Navigate("POST", "/order")
	want(t, form, 502, "check whether it went through", `href="/"`)
	equal(t, "Retry-After", form.Header.Get("Retry-After"), "")
	equal(t, "the page reloads itself", form.Place().PollAfter != 0, false)
	want(t, b.Send("GET", "/", fetch), 502, "application/json")
	equal(t, "warnings", strings.Count(s.log.String(), "the shop does not respond"), 1)
	equal(t, "the visit goes on", passes(s.gate().as(b)), true)
}

func TestStoppingFinishesRequests(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	upload := g.dial("POST /upload HTTP/1.1\nHost: shop\nContent-Length: 2\nCookie: " + g.admitted().Cookie + "\n\nx")
	eventually(t, "the upload has begun", func() bool { return len(s.shop.Requests()) == 2 })
	go g.stop()
	<-g.draining.Done()
	monitoring := &gatetest.Browser{T: t, URL: g.monitoring}
	want(t, monitoring.Send("GET", "/readyz"), 503)
	want(t, monitoring.Send("GET", "/healthz"), 200)
	upload.Write([]byte("x"))
	want(t, upload.response(), 200, "2")
}

func TestMetrics(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	g.admitted()
	b := g.waiter()
	b.Poll()
	want(t, b.Send("GET", "/metrics", fetch), 429)
	want(t, (&gatetest.Browser{T: t, URL: g.monitoring}).Send("GET", "/metrics"), 200,
		`ticketing_gate_requests_total{outcome="admitted"} 1`, `{outcome="poll"} 1`, `{outcome="refused"} 1`,
		"ticketing_gate_joins_total 2", "ticketing_gate_admissions_total 1")
}

func TestRequestLogIsBounded(t *testing.T) {
	var l requestLog
	isNew := func(now time.Time, message, line string) bool {
		_, added := l.add(now, message, line, maxRequestLines)
		return added
	}
	now := time.Now()
	for i := range 2 * maxRequestLines {
		equal(t, "reported", isNew(now, "common", fmt.Sprint(i)), i < maxRequestLines)
	}
	equal(t, "remembered", len(l.seen["common"]), maxRequestLines)
	equal(t, "another message is reported", isNew(now, "rare", "0"), true)
	equal(t, "reported in the next window", isNew(now.Add(requestLogWindow), "common", "0"), true)
}

func TestBadConfigurations(t *testing.T) {
	for says, change := range map[string]func(*Config){
		"http or https URL":         func(c *Config) { c.Shop = "ftp://user:hush@shop" },
		"only scheme, host":         func(c *Config) { c.Shop = "http://user:hush@shop/gig" },
		"the socket's path":         func(c *Config) { c.Shop = "unix:" },
		"--shop-local needs --shop": func(c *Config) { c.ShopLocal = true },
		"needs the address":         func(c *Config) { c.Shop, c.ShopLocal = "https://shop.example", true },
		"needs --shop-local":        func(c *Config) { c.Shop, c.ShopProxyProtocol = "shop", true },
		"--shop-host needs":         func(c *Config) { c.ShopHost = "shop.example" },
		"--shop-host must":          func(c *Config) { c.Shop, c.ShopHost = "shop", "https://shop.example" },
		"--trusted-proxies":         func(c *Config) { c.TrustedProxies = []string{"cdn.example"} },
		"--cookie-domain":           func(c *Config) { c.CookieDomain = "https://shop.example" },
		"must be one origin":        func(c *Config) { c.Storefronts = []string{"www.shop.example"} },
		"must be an origin":         func(c *Config) { c.Storefronts = []string{"https://user:hush@shop.example"} },
		"at least 16 bytes":         func(c *Config) { c.Secrets = []string{"hush"} },
		"or two":                    func(c *Config) { c.Secrets = []string{secret, secret, secret} },
		"--open is empty":           func(c *Config) { c.Open = []string{""} },
		"--open: error parsing":     func(c *Config) { c.Open = []string{"/a)|(b"} },
		"can never match":           func(c *Config) { c.Protect = []string{"gig/"} },
		"use pretix":                func(c *Config) { c.Preset = "magento" },
		"shorter than --visit":      func(c *Config) { c.MaxVisit = time.Minute },
		"renders an empty page":     func(c *Config) { c.Template = `<!-- ours -->{{define "logo"}}x{{end}}` },
		"--template: template: ":    func(c *Config) { c.Template = "{{.Typo}}" },
	} {
		cfg := Config{Secrets: []string{secret}}
		change(&cfg)
		_, err := New(cfg, nil)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want an error with %q", err, says)
		}
	}
}
