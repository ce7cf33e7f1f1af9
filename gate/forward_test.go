package gate

import (
	"bufio"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/paths"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testdns"
)

const socketHeaders = "Connection: Upgrade\nUpgrade: websocket\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\n\n"

// extend returns a gate whose shop has more routes than the stand-in.
func (s *site) extend(routes map[string]http.HandlerFunc, changes ...func(*Config)) *testGate {
	mux := http.NewServeMux()
	mux.Handle("/", s.shop)
	for pattern, handler := range routes {
		mux.Handle(pattern, handler)
	}
	url := serve(s.t, mux)
	return s.gate(append(changes, func(c *Config) { c.Shop = url })...)
}

// dieAfter reads a request, counts it, sends text and closes the connection.
func dieAfter(text string, count *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		count.Add(1)
		conn, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(conn, text)
		conn.Close()
	}
}

func endless(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for chunk := make([]byte, 64<<10); ; {
		if _, err := w.Write(chunk); err != nil {
			return
		}
	}
}

// blocked responds once release is closed.
func blocked(arrived chan<- struct{}, release <-chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
		select {
		case <-release:
			fmt.Fprint(w, "paid")
		case <-r.Context().Done():
		}
	}
}

func TestDyingShopInvitesNoRepeat(t *testing.T) {
	s := newSite(t, 1)
	var orders atomic.Int32
	const head, chunked = "HTTP/1.1 200 OK\r\nContent-Length: 50000\r\n\r\n", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
	g := s.extend(map[string]http.HandlerFunc{
		"/silent": dieAfter("", &orders), "/head": dieAfter(head, &orders), "/part": dieAfter(head+"thank", &orders),
		"/much":    dieAfter(head+strings.Repeat("x", awaitedBodyBytes), &orders),
		"/chunked": dieAfter(chunked, &orders), "/chunk": dieAfter(chunked+"1\r\nx\r\n", &orders),
	})
	b := g.admitted()
	for path, status := range map[string]int{"/silent": 502, "/head": 502, "/part": 502, "/much": 200, "/chunked": 502, "/chunk": 200} {
		for _, rest := range []string{"Content-Length: 1\n\nx", "Idempotency-Key: 1\n\n"} {
			want(t, b.Visit("/"), 200) // the transport resends only on a connection that it has used before
			orders.Store(0)
			c := g.dial("POST " + path + " HTTP/1.1\nHost: shop\n" + navigate + "\nCookie: " + b.Cookie + "\n" + rest)
			response, err := http.ReadResponse(c.in, nil)
			must(t, err)
			_, err = io.ReadAll(response.Body)
			equal(t, "status of "+path, response.StatusCode, status)
			equal(t, "the response to "+path+" is visibly broken", err != nil, status == 200)
			equal(t, "Retry-After", response.Header.Get("Retry-After"), "")
			equal(t, "orders at "+path, orders.Load(), 1)
		}
	}
}

func TestOrderSurvivesALostDNSLookup(t *testing.T) {
	slow.Test(t) // waits for the resolver's timeout
	s := newSite(t, 0)
	resolver, _ := testdns.Lossy(t, 2) // A and AAAA
	s.prepare = func(g *Gate) { g.shop.dialer.Resolver = resolver }
	g := s.gate(func(c *Config) {
		c.Shop = strings.Replace(c.Shop, "127.0.0.1", "shop.test.", 1)
		c.Open = []string{"GET|POST /"}
	})
	want(t, g.browser().Send("POST", "/upload"), 200)
	equal(t, "orders", len(s.shop.Requests()), 1)
}

func TestFatalRequestDoesNotReachEveryWorker(t *testing.T) {
	const workers = 3 * maxAttempts
	var crashes atomic.Int32
	arrived, release := make(chan struct{}, workers), make(chan struct{})
	s := newSite(t, 0)
	s.prepare = func(g *Gate) { g.shop.transport.IdleConnTimeout = time.Hour }
	g := s.extend(map[string]http.HandlerFunc{"/static/busy": blocked(arrived, release), "/static/fatal": dieAfter("", &crashes)})
	var busy []*rawConn
	for range workers {
		busy = append(busy, g.dial("GET /static/busy HTTP/1.1\nHost: shop\n\n"))
		<-arrived
	}
	close(release)
	for _, c := range busy {
		want(t, c.response(), 200)
	}
	want(t, g.browser().Send("GET", "/static/fatal"), 502)
	equal(t, "crashes", crashes.Load(), maxAttempts)
}

func TestSenderIsNotBlamedOnceTheShopHasTheRequest(t *testing.T) {
	s := newSite(t, 0)
	arrived := make(chan struct{}, 1)
	g := s.extend(map[string]http.HandlerFunc{"/pay": blocked(arrived, nil)}, func(c *Config) { c.Open = []string{"GET|POST /"} })
	halfClosed := g.dial("POST /pay HTTP/1.1\nHost: shop\nContent-Length: 1\n\nx")
	<-arrived
	halfClosed.Conn.(*net.TCPConn).CloseWrite()
	want(t, halfClosed.response(), 502)

	malformed := g.dial("POST /upload HTTP/1.1\nHost: shop\nTransfer-Encoding: chunked\n\n1\nx\n")
	eventually(t, "the upload has begun", func() bool { return len(s.shop.Requests()) == 1 })
	io.WriteString(malformed, "zz\r\n")
	want(t, malformed.response(), 502)
	s.wantLog("the shop does not respond", 0)
}

func TestOnlyStalledClientsTimeOut(t *testing.T) {
	s := newSite(t, 1)
	arrived, release := make(chan struct{}, 1), make(chan struct{})
	routes := map[string]http.HandlerFunc{"/pay": blocked(arrived, release), "/endless": endless}
	g := s.extend(routes, func(c *Config) { c.timeouts.stall = 2 * time.Second })
	rest := " HTTP/1.1\nHost: shop\nCookie: " + g.admitted().Cookie + "\n"

	// Each connection first gets a response of the gate's own, whose deadlines must not stay.
	poll := "POST " + pollRoute + rest + "\n"
	payment := g.dial(poll + "POST /pay" + rest + "Content-Length: 1\n\nx")
	socket := g.dial(poll + "GET /socket" + rest + socketHeaders)
	want(t, payment.response(), 200)
	want(t, socket.response(), 200)
	want(t, socket.response(), 101, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")
	<-arrived

	reader := g.dial("GET /endless" + rest + "\n")
	_, err := reader.in.Peek(1)
	must(t, err)
	want(t, g.dial("POST /upload"+rest+"Content-Length: 2\n\nx").response(), 502)
	eventually(t, "the stalled reader is cut off", func() bool { return g.allowances.admitted.inUse()+g.allowances.streams.inUse() == 2 })
	s.advance(2 * DefaultMaxVisit)

	close(release)
	want(t, payment.response(), 200, "paid")
	socket.Write([]byte("\x81\x82\x00\x00\x00\x00hi"))
	echo := make([]byte, 4)
	io.ReadFull(socket.in, echo)
	equal(t, "echo", string(echo), "\x81\x02hi")
}

func TestNoClientShutsOutTheOthers(t *testing.T) {
	s := newSite(t, 2)
	g := s.gate(func(c *Config) { c.MaxConnections, c.Open = 64, []string{"/(socket|webhook)", "/upload", "/static/"} })
	greedy, buyer := g.admitted(), g.admitted()
	fill := func(request string, a *allowance) (taken int) {
		for before := a.inUse(); ; taken++ {
			c := g.dial(request)
			response, err := http.ReadResponse(c.in, nil)
			must(t, err)
			if response.StatusCode == http.StatusTooManyRequests {
				equal(t, "in use", a.inUse(), before+taken)
				return taken
			}
		}
	}
	eventually(t, "the page loads have ended", func() bool { return g.allowances.admitted.inUse() == 0 })
	const socket = "GET /socket HTTP/1.1\nHost: shop\n"
	equal(t, "sockets of one visit", fill(socket+"Cookie: "+greedy.Cookie+"\n"+socketHeaders, &g.allowances.streams), 16)
	var taken []int
	for client := range 5 {
		taken = append(taken, fill(fmt.Sprintf("%sX-Forwarded-For: 203.0.113.%d\n%s", socket, client, socketHeaders), &g.allowances.streams))
	}
	equal(t, "sockets of the clients of one pattern", fmt.Sprint(taken), "[4 2 1 1 0]")
	want(t, buyer.Visit("/checkout"), 200)
	want(t, g.browser().Send("POST", "/webhook"), 204)
	want(t, g.browser().Send("GET", "/static/shop.css"), 200)

	oldest := g.dial("")
	for range 64 {
		g.dial("")
	}
	_, err := oldest.in.ReadByte()
	equal(t, "read on an evicted connection", err, io.EOF)
	want(t, buyer.Visit("/checkout"), 200)
}

func TestFullPatternsLeaveAShareForAnother(t *testing.T) {
	var a allowances
	a.divide(DefaultMaxConnections)
	fill := func(o owner) (taken int) {
		for ; taken < DefaultMaxConnections; taken++ {
			if _, ok := a.open.enter(o); !ok {
				break
			}
		}
		return taken
	}
	pretix, err := paths.Compile(paths.Options{Preset: "pretix"})
	must(t, err)
	last, open := pretix.Opening("GET", &url.URL{Path: "/oauth2/v1/token"})
	equal(t, "the preset's last pattern matches", open, true)
	for pattern := range last + 1 {
		for _, unsafe := range []bool{false, true} {
			equal(t, fmt.Sprint("pattern ", pattern+1, " has a share"), fill(owner{pattern: pattern + 1, unsafe: unsafe}) >= 16, true)
		}
	}
	equal(t, "open paths have under a third of the connections", a.open.inUse() < DefaultMaxConnections/3, true)
}

func TestOnlyWebSocketsAreUpgraded(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) { c.Open = []string{"/echo"} }).browser()
	for _, protocol := range []string{"h2c", "websocket, h2c", "TLS/1.2"} {
		r := b.Send("GET", "/echo", "Connection: Upgrade, HTTP2-Settings", "Upgrade: "+protocol, "HTTP2-Settings: AAMAAABk")
		want(t, r, 200)
		equal(t, "the shop saw an upgrade in "+r.Body, strings.Contains(r.Body, "Upgrade"), false)
	}
}

func TestStoppingCutsStreamsAndFinishesPayments(t *testing.T) {
	s := newSite(t, 1)
	arrived, release := make(chan struct{}, 1), make(chan struct{})
	routes := map[string]http.HandlerFunc{"/pay": blocked(arrived, release), "/endless": endless}
	g := s.extend(routes, func(c *Config) { c.timeouts.drain, c.timeouts.stall = time.Hour, time.Hour })
	rest := " HTTP/1.1\nHost: shop\nCookie: " + g.admitted().Cookie + "\n"
	var payments []*rawConn
	for _, request := range []string{"POST /pay" + rest, "GET /pay" + rest + navigate + "\n"} {
		payments = append(payments, g.dial(request+"\n"))
		<-arrived
	}
	var streams []*rawConn
	for _, request := range []string{"GET /endless" + rest + "\n", "POST /endless" + rest + "\n", "GET /socket" + rest + socketHeaders} {
		stream := g.dial(request)
		_, err := stream.in.Peek(1)
		must(t, err)
		streams = append(streams, stream)
	}

	go g.stop()
	for _, read := range streams[1:] { // the first stays unread
		_, err := io.Copy(io.Discard, read.in)
		must(t, err)
		read.Close()
	}
	eventually(t, "only the payments remain", func() bool { return g.allowances.admitted.inUse()+g.allowances.streams.inUse() == len(payments) })
	close(release)
	for _, payment := range payments {
		want(t, payment.response(), 200, "paid")
	}
}

func TestStoppingClosesNoOrderInSilence(t *testing.T) {
	s := newSite(t, 1)
	arrived := make(chan struct{}, 1)
	g := s.extend(map[string]http.HandlerFunc{"/pay": blocked(arrived, nil)}, func(c *Config) { c.timeouts.drain = time.Millisecond })
	payment := g.dial("POST /pay HTTP/1.1\nHost: shop\n" + navigate + "\nCookie: " + g.admitted().Cookie + "\n\n")
	<-arrived
	g.stop()
	want(t, payment.response(), 502, "check whether it went through")
}

func TestEvictedConnectionForwardsNothing(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	handled := make(chan struct{})
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(handled)
		g.ServeHTTP(w, r)
	}))
	front.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateActive {
			c.Close()
		}
	}
	front.Start()
	defer front.Close()
	(&testGate{site: s, url: front.URL}).dial("POST /webhook HTTP/1.1\nHost: shop\nContent-Length: 1\n\nx")
	<-handled
	s.wantShopUntouched()
}

func TestShopOnAUnixSocket(t *testing.T) {
	s := newSite(t, 2)
	dir, err := os.MkdirTemp("", "shop") // a test's own directory may be too long for a socket
	must(t, err)
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "socket")
	listener, err := net.Listen("unix", path)
	must(t, err)
	defer listener.Close()
	go http.Serve(listener, s.shop)
	for _, prefix := range []string{"unix:", "unix://"} {
		g := s.gate(func(c *Config) { c.Shop = prefix + path })
		want(t, g.admitted().Send("GET", "/echo"), 200, `"Host":"`+strings.TrimPrefix(g.url, "http://"))
	}
}

func TestShopHost(t *testing.T) {
	s := newSite(t, 1)
	shop := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, r.Host, r.TLS.ServerName, r.Header.Get("X-Forwarded-Host"))
	}))
	defer shop.Close()
	roots := x509.NewCertPool()
	roots.AddCert(shop.Certificate())
	s.prepare = func(g *Gate) { g.shop.transport.TLSClientConfig.RootCAs = roots }
	g := s.gate(func(c *Config) { c.Shop, c.ShopHost = shop.URL, "example.com:8443" })
	response := httptest.NewRecorder()
	g.ServeHTTP(response, httptest.NewRequest("GET", "http://tickets.example/static/", nil))
	line, _ := bufio.NewReader(response.Body).ReadString('\n')
	equal(t, "Host, TLS name and X-Forwarded-Host", line, "example.com:8443 example.com tickets.example\n")
}
