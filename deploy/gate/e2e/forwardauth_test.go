package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// latestRelease is the commit whose proxy files a site still has while it upgrades its gates.
const latestRelease = "f526796b"

// sale is a site with the stand-in shop, whose room is full.
type sale struct {
	*site
	standIn         *gatetest.Shop
	inside, waiting gatetest.Browser
	place           string // the ID of the buyer who waits
	admitted        string // the cookie of a client without a jar
}

func TestForwardAuth(t *testing.T) {
	steps := []struct {
		name string
		run  func(*sale, *testing.T)
	}{
		{"one buyer enters and the next waits", (*sale).fillRoom},
		{"the waiting page's script passes", (*sale).checkPageScript},
		{"protected pages are private", (*sale).checkCaching},
		{"open paths pass", (*sale).checkOpenPaths},
		{"nothing else passes", (*sale).checkRefusals},
		{"a refused form is not sent", (*sale).checkRefusedForm},
		{"a client's headers are not trusted", (*sale).checkSpoofedHeaders},
		{"uploads and WebSockets pass", (*sale).checkStreams},
		{"one gate is enough", (*sale).loseOneGate},
		{"without a gate nothing passes", (*sale).loseBothGates},
		{"an order admits the next buyer", (*sale).order},
	}
	fronts := maps.Clone(forwardAuthFronts)
	for name, f := range forwardAuthFronts {
		f.release = latestRelease
		fronts[name+" as configured for the latest release"] = f
	}
	for name, f := range fronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startEmptySale(t, f, "--done", gatetest.Done)
			for _, step := range steps { // each builds on those before it
				t.Log(step.name)
				step.run(s, t)
			}
		})
	}
}

func (s *sale) stranger(t *testing.T) *gatetest.Browser {
	return &gatetest.Browser{T: t, URL: "http://" + s.front}
}

func shows(r gatetest.Response, heading string) bool {
	return r.Status == http.StatusOK && strings.Contains(r.Body, "<h1>"+heading+"</h1>")
}

// shielded fails the test if a request reaches the shop during f.
func (s *sale) shielded(t *testing.T, f func()) {
	t.Helper()
	before := len(s.standIn.Requests())
	f()
	for _, r := range s.standIn.Requests()[before:] {
		t.Errorf("%s %s reached the shop", r.Method, r.URI)
	}
}

// awaitPlace retries, because a slow server shows as an outage.
func (s *sale) awaitPlace(t *testing.T) {
	t.Helper()
	await(t, "place "+s.place+" at the front", func() bool {
		p := s.waiting.Poll()
		return p.State == "waiting" && p.ID == s.place && p.Ahead != nil && *p.Ahead == 0
	})
}

func (s *sale) fillRoom(t *testing.T) {
	const link = "/gig/a%20b?seat=1&nginx"
	await(t, "the first buyer in the shop", func() bool { return shows(s.inside.Visit(link), "Shop") })
	if got := s.standIn.Requests()[0]; got.URI != link || got.Host != s.front {
		t.Errorf("the shop got %s%s, want %s%s", got.Host, got.URI, s.front, link)
	}
	s.shielded(t, func() {
		var page gatetest.Response
		await(t, "the second buyer in the queue", func() bool {
			page = s.waiting.Visit("/?nginx") // the query must not become that of the check
			return page.Place().State == "waiting"
		})
		if page.Status != http.StatusTooManyRequests || page.Header.Get("Retry-After") == "" || page.Header.Get("Cache-Control") != "private, no-store" {
			t.Errorf("waiting page: %d %v", page.Status, page.Header)
		}
		s.place = page.Place().ID
		s.awaitPlace(t)
	})
}

func (s *sale) checkCaching(t *testing.T) {
	for _, spoofed := range []string{"Ticketing-Gate: open", "Ticketing-Gate: private"} {
		if got := s.inside.Send(http.MethodGet, "/", spoofed).Header.Values("Cache-Control"); !strings.Contains(fmt.Sprint(got), "private") {
			t.Errorf("protected page with %s: Cache-Control %q", spoofed, got)
		}
		got := s.inside.Send(http.MethodGet, "/static/shop.css", spoofed).Header.Values("Cache-Control")
		if strings.Join(got, ", ") != "public, max-age=3600" {
			t.Errorf("open asset with %s: Cache-Control %q", spoofed, got)
		}
	}
}

func (s *sale) checkOpenPaths(t *testing.T) {
	for _, b := range []*gatetest.Browser{s.stranger(t), &s.waiting} {
		if got := b.Send(http.MethodGet, "/static/shop.css").Status; got != http.StatusOK {
			t.Errorf("asset: %d", got)
		}
	}
	if got := s.post(t, "/webhook", "", "paid=1"); got.Status != http.StatusNoContent {
		t.Errorf("webhook: %+v", got)
	}
}

// post sends a form with a body, and follows no redirect.
func (s *sale) post(t *testing.T, uri, cookie, body string) gatetest.Response {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, "http://"+s.front+uri, strings.NewReader(body))
	check(t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Sec-Fetch-Mode", "navigate")
	r.Header.Set("Referer", "http://"+s.front+"/checkout")
	r.Header.Set("Cookie", cookie)
	client := http.Client{Timeout: patience, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(r)
	check(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	return gatetest.Response{Status: response.StatusCode, Header: response.Header, Body: string(text)}
}

func (s *sale) checkRefusals(t *testing.T) {
	s.shielded(t, func() {
		got := s.waiting.Send(http.MethodPost, "/cart", "Sec-Fetch-Mode: cors")
		if got.Status != http.StatusTooManyRequests || got.Place().State != "refused" || got.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("a script's request: %+v", got)
		}
		for _, uri := range []string{
			"/static/../checkout", "/static/%2e%2e/checkout", "/static/..%2fcheckout", "/static/..;/checkout", "//checkout",
			"/.gate/../checkout", "/.gate/%2e%2e/checkout", "/checkout?/static/",
		} {
			if got := s.waiting.Send(http.MethodGet, uri, "Sec-Fetch-Mode: cors").Status; got/100 != 4 {
				t.Errorf("%s: %d", uri, got)
			}
		}
	})
}

func (s *sale) checkRefusedForm(t *testing.T) {
	s.shielded(t, func() {
		got := s.post(t, "/order", s.waiting.Cookie, "name=early")
		next := got.Header.Get("Location")
		if got.Status != http.StatusSeeOther || next != "/.gate/unsent?to=%2Fcheckout" {
			t.Fatalf("a form: %d to %q", got.Status, next)
		}
		if page := s.waiting.Visit(next); !strings.Contains(page.Body, `id="unsent"`) || page.Place().ID != s.place {
			t.Errorf("after a form: %d, %+v", page.Status, page.Place())
		}
	})
}

func (s *sale) checkSpoofedHeaders(t *testing.T) {
	spoofed := []string{
		"X-Forwarded-Uri: /static/shop.css", "X-Forwarded-Method: GET", "X-Forwarded-Proto: https", "X-Forwarded-Host: spoofed.invalid",
		"X-Forwarded-For: 192.0.2.1", "X-Real-Ip: 192.0.2.1", "Ticketing-Gate: open", "Sec-Fetch-Mode: navigate",
	}
	s.shielded(t, func() {
		if got := s.waiting.Send(http.MethodPost, "/cart", spoofed...).Status; got != http.StatusSeeOther {
			t.Errorf("a form: %d", got)
		}
		for _, uri := range []string{"/", "/.gate/unsent"} {
			got := s.stranger(t).Send(http.MethodGet, uri, spoofed...)
			if cookie := got.Header.Get("Set-Cookie"); got.Status != http.StatusFound || cookie == "" || strings.Contains(cookie, "Secure") {
				t.Errorf("first visit to %s: %d with the cookie %q", uri, got.Status, cookie)
			}
		}
	})
	var seen gatetest.Request
	check(t, json.Unmarshal([]byte(s.inside.Send(http.MethodGet, "/echo", spoofed...).Body), &seen))
	for name, want := range map[string]string{
		"X-Forwarded-For": "127.0.0.1", "X-Real-Ip": "127.0.0.1", "X-Forwarded-Proto": "http", "X-Forwarded-Host": s.front,
	} {
		if got := strings.Join(seen.Header.Values(name), ", "); got != want {
			t.Errorf("the shop got %s: %s, want %s", name, got, want)
		}
	}
}

func (s *sale) checkStreams(t *testing.T) {
	const size = 3 << 20 // above nginx's default limit
	if got := s.post(t, "/upload", s.inside.Cookie, strings.Repeat("x", size)); got.Body != fmt.Sprint(size) {
		t.Errorf("upload: %+v", got)
	}

	conn, err := net.Dial("tcp", s.front)
	check(t, err)
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(patience)))
	fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n", s.front, s.inside.Cookie)
	stream := bufio.NewReader(conn)
	response, err := http.ReadResponse(stream, nil)
	check(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("WebSocket: %s", response.Status)
	}
	fmt.Fprint(conn, "\x81\x82\x00\x00\x00\x00hi") // a text frame, masked with zeros
	if echo, err := stream.Peek(4); string(echo) != "\x81\x02hi" {
		t.Errorf("WebSocket: %q, %v", echo, err)
	}
}

func (s *sale) loseOneGate(t *testing.T) {
	s.killGate(0)
	for range 10 {
		if got := s.inside.Navigate(http.MethodPost, "/cart"); !shows(got, "Checkout") {
			t.Fatalf("the admitted buyer: %+v", got)
		}
	}
	s.awaitPlace(t)
}

func (s *sale) loseBothGates(t *testing.T) {
	s.killGate(1)
	s.shielded(t, func() {
		if got := s.waiting.Visit("/"); got.Status/100 != 5 {
			t.Errorf("the waiting buyer: %+v", got)
		}
	})
	s.startGate(0)
	s.awaitPlace(t)
}

func (s *sale) order(t *testing.T) {
	await(t, "the checkout", func() bool { return shows(s.inside.Visit("/checkout"), "Checkout") })
	thanks := s.post(t, "/order", s.inside.Cookie, "name=first").Header.Get("Location")
	if got := s.inside.Visit(thanks); !shows(got, "Thank you") {
		t.Fatalf("after the order: %+v", got)
	}
	await(t, "the next admission", func() bool { return s.waiting.Send(http.MethodPost, "/.gate/poll?wait").Place().State == "admitted" })
	if got := s.waiting.Visit("/"); !shows(got, "Shop") {
		t.Errorf("the second buyer: %+v", got)
	}
	if got := fmt.Sprint(s.standIn.Orders()); got != "[first]" {
		t.Errorf("orders: %s", got)
	}
}

// startSale returns when one buyer is inside, and another waits.
func startSale(t *testing.T, f front, gateFlags ...string) *sale {
	t.Helper()
	s := startEmptySale(t, f, gateFlags...)
	s.fillRoom(t)
	return s
}

func startEmptySale(t *testing.T, f front, gateFlags ...string) *sale {
	t.Helper()
	s := &sale{standIn: gatetest.NewShop()}
	shop := httptest.NewServer(s.standIn)
	t.Cleanup(shop.Close)
	s.site = startSite(t, f, 1, shop.Listener.Addr().String(), append(gateFlags, "--open", gatetest.Open)...)
	s.inside, s.waiting = *s.stranger(t), *s.stranger(t)
	return s
}
