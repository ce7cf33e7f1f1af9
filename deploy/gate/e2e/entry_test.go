package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const storefrontOrigin = "https://www.example.com"

// TestEntry sends the clients that are not a browser's page loads through each proxy.
func TestEntry(t *testing.T) {
	steps := []struct {
		name string
		run  func(*sale, *testing.T)
	}{
		{"a guest gets a ticket", (*sale).checkGuest},
		{"a cut response repeats no order", (*sale).checkCutResponses},
		{"broken clients shut nobody out", (*sale).checkBrokenClients},
		{"only WebSockets upgrade", (*sale).checkTunnel},
		{"an app waits with the header", (*sale).checkApp},
		{"the gate answers a storefront's preflights", (*sale).checkPreflights},
		{"an abandoned order is not sent", (*sale).checkAbandonedOrder},
		{"one gate is enough for an order", (*sale).checkOrdersWithOneGate},
	}
	for name, f := range advisedFronts() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &sale{standIn: gatetest.NewShop()}
			shop := httptest.NewServer(http.HandlerFunc(s.serveBadly))
			t.Cleanup(shop.Close)
			s.site = startSite(t, f, 1, shop.Listener.Addr().String(), "--open", gatetest.Open, "--storefront", storefrontOrigin)
			for _, step := range steps { // each builds on those before it
				t.Log(step.name)
				step.run(s, t)
			}
		})
	}
}

// serveBadly is the stand-in shop with a cookie of its own. It claims the gate's refusal, and dies after sending the query's "cut".
func (s *sale) serveBadly(w http.ResponseWriter, r *http.Request) {
	if !r.URL.Query().Has("cut") {
		w.Header().Set("Ticketing-Gate", "refused")
		w.Header().Set("Set-Cookie", "session=1")
		s.standIn.ServeHTTP(w, r)
		return
	}
	s.standIn.ServeHTTP(httptest.NewRecorder(), r)
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, r.URL.Query().Get("cut"))
}

// call sends a request without a cookie jar.
func (s *sale) call(t *testing.T, method, uri string, headers ...string) gatetest.Response {
	t.Helper()
	return s.stranger(t).Send(method, uri, headers...)
}

func gateCookie(r gatetest.Response) string {
	for _, cookie := range r.Header.Values("Set-Cookie") {
		if pair, _, _ := strings.Cut(cookie, ";"); strings.HasPrefix(pair, "ticketing_gate") {
			return pair
		}
	}
	return ""
}

func forbidsCaching(r gatetest.Response, directives ...string) bool {
	control := strings.Join(r.Header.Values("Cache-Control"), ", ")
	return strings.Contains(control, "private") && slices.ContainsFunc(directives, func(d string) bool { return strings.Contains(control, d) })
}

// guest retries, because guests have an allowance.
func (s *sale) guest(t *testing.T, headers ...string) (got gatetest.Response) {
	t.Helper()
	await(t, "a guest in the shop", func() bool {
		got = s.call(t, http.MethodGet, "/", headers...)
		return got.Status == http.StatusOK
	})
	return got
}

func (s *sale) checkGuest(t *testing.T) {
	got := s.guest(t)
	cookie := gateCookie(got)
	if cookie == "" || !slices.Contains(got.Header.Values("Set-Cookie"), "session=1") || !forbidsCaching(got, "no-store") {
		t.Fatalf("a guest: %v", got.Header)
	}
	if got.Header.Get("Ticketing-Gate") == "refused" {
		t.Error("the shop's response passes for a refusal")
	}
	if s.proxy.program != "traefik" && !strings.HasSuffix(cookie, "="+got.Header.Get("Ticketing-Ticket")) {
		t.Errorf("a guest's ticket is not in the header: %v", got.Header)
	}
	s.wantRoom(0, 0)

	// Another room on this host has taken the usual name.
	foreign := "ticketing_gate=" + strings.Repeat("A", len(cookie)-len("ticketing_gate="))
	if got := s.guest(t, "Cookie: "+foreign); gateCookie(got) == "" {
		t.Errorf("a guest from another room: %v", got.Header)
	}

	await(t, "the guest's admission", func() bool {
		got = s.call(t, http.MethodGet, "/", "Cookie: "+cookie)
		return got.Status == http.StatusOK
	})
	s.wantRoom(1, 0)
	s.admitted = gateCookie(got)
	got = s.call(t, http.MethodGet, "/", "Cookie: "+s.admitted, "Ticketing-Cookie: ticketing_gate=spoofed", "Ticketing-Preflight: true")
	if !shows(got, "Shop") || gateCookie(got) != "" || !forbidsCaching(got, "no-cache", "no-store") {
		t.Errorf("an admitted buyer's page: %d %v", got.Status, got.Header)
	}
}

// exchange sends bytes, and returns the status line, if any comes before the deadline.
func (s *sale) exchange(t *testing.T, request string, wait time.Duration) string {
	t.Helper()
	conn, err := net.Dial("tcp", s.front)
	check(t, err)
	defer conn.Close()
	check(t, conn.SetWriteDeadline(time.Now().Add(patience)))
	fmt.Fprint(conn, request) // the proxy may hang up first
	check(t, conn.SetReadDeadline(time.Now().Add(wait)))
	status := make([]byte, len("HTTP/1.1 200"))
	n, _ := io.ReadFull(conn, status)
	return string(status[:n])
}

func orderRequest(uri, cookie, name string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: shop.test\r\nCookie: %s\r\nContent-Type: application/x-www-form-urlencoded\r\n"+
		"Content-Length: %d\r\n\r\nname=%s", uri, cookie, len("name=")+len(name), name)
}

func (s *sale) ordersOf(name string) int {
	return len(slices.DeleteFunc(s.standIn.Orders(), func(other string) bool { return other != name }))
}

// checkCutResponses wants a status, because a browser repeats a request after none, as after a 408.
func (s *sale) checkCutResponses(t *testing.T) {
	const head = "HTTP/1.1+200+OK%0D%0AContent-Length:+99%0D%0A%0D%0A"
	// Traefik and Caddy drop a cut response that they have not flushed. Flushing at once would cut healthy ones.
	buffers := s.proxy.program != "nginx" && !s.proxy.balancesOnly
	mayDrop := map[string]bool{"head": buffers, "part": buffers}
	for name, sent := range map[string]string{"nothing": "", "head": head, "part": head + "Thank"} {
		const tries = 8
		for range tries {
			s.call(t, http.MethodGet, "/", "Cookie: "+s.admitted) // leaves idle connections, on which proxies retry
			got := s.exchange(t, orderRequest("/order?cut="+sent, s.admitted, name), patience)
			if got == "" && mayDrop[name] {
				continue
			}
			if got != "HTTP/1.1 200" && got != "HTTP/1.1 502" {
				t.Errorf("the shop sent %s, and the buyer got %q", name, got)
			}
		}
		if got := s.ordersOf(name); got != tries {
			t.Errorf("the shop sent %s: %d orders for %d requests", name, got, tries)
		}
	}
}

func (s *sale) checkBrokenClients(t *testing.T) {
	const host, page = " HTTP/1.1\r\nHost: shop.test\r\n", "Sec-Fetch-Mode: navigate\r\n"
	const preflight = "Origin: " + storefrontOrigin + "\r\nAccess-Control-Request-Method: POST\r\nAccess-Control-Request-Headers: "
	for name, client := range map[string]struct {
		request string
		wait    time.Duration
	}{
		"a long URL":         {"GET /?" + strings.Repeat("/", 7000) + host + page + "\r\n", patience},
		"a long referrer":    {"POST /cart" + host + page + "Referer: http://shop.test/?" + strings.Repeat("/", 7000) + "\r\n\r\n", patience},
		"a long preflight":   {"OPTIONS /" + host + preflight + strings.Repeat("a", 7000) + "\r\n\r\n", patience},
		"large headers":      {"GET /" + host + strings.Repeat("X-Large: "+strings.Repeat("a", 7000)+"\r\n", 4) + "\r\n", patience},
		"huge headers":       {"POST /.gate/poll" + host + strings.Repeat("X-Large: "+strings.Repeat("a", 7000)+"\r\n", 100) + "\r\n", patience},
		"a malformed chunk":  {"POST /.gate/poll" + host + "Transfer-Encoding: chunked\r\n\r\nzz\r\n", patience},
		"an abandoned poll":  {"POST /.gate/poll" + host + "Content-Length: 0\r\n\r\n", 0},
		"an abandoned page":  {"GET /" + host + page + "\r\n", 0},
		"an unfinished body": {"POST /webhook" + host + "Content-Length: 99\r\n\r\npaid", 0},
	} {
		for range 4 { // twice for each gate
			s.exchange(t, client.request, client.wait)
			page, webhook := s.call(t, http.MethodGet, "/", "Cookie: "+s.admitted), s.call(t, http.MethodPost, "/webhook")
			if page.Status != http.StatusOK || webhook.Status != http.StatusNoContent {
				t.Fatalf("after %s, a buyer got %d and a webhook %d", name, page.Status, webhook.Status)
			}
		}
	}
}

func (s *sale) checkTunnel(t *testing.T) {
	for _, upgrades := range [][]string{{"Upgrade: h2c"}, {"Upgrade: h2c, websocket"}, {"Upgrade: h2c", "Upgrade: websocket"}} {
		s.call(t, http.MethodGet, "/static/shop.css", append(upgrades, "Connection: Upgrade, HTTP2-Settings", "HTTP2-Settings: AAMAAABk")...)
	}
	for _, r := range s.standIn.Requests() {
		if got := fmt.Sprint(r.Header.Values("Upgrade")); strings.Contains(got, "h2c") {
			t.Errorf("the shop got Upgrade: %s", got)
		}
	}
}

func (s *sale) checkApp(t *testing.T) {
	var ticket string
	retry := func() gatetest.Response {
		got := s.call(t, http.MethodPost, "/echo", "Ticketing-Ticket: "+ticket)
		ticket = cmp.Or(got.Header.Get("Ticketing-Ticket"), ticket)
		return got
	}
	s.control(`{"capacity": 0}`)
	s.shielded(t, func() {
		await(t, "the app's place", func() bool {
			got := retry()
			if got.Status != http.StatusTooManyRequests || got.Header.Get("Ticketing-Gate") != "refused" || got.Header.Get("Retry-After") == "" {
				t.Fatalf("an app: %+v", got)
			}
			return strings.Contains(got.Body, `"ahead":0`)
		})
		if got := s.call(t, http.MethodGet, "/.gate/health").Status; got != http.StatusOK {
			t.Errorf("the health check: %d", got)
		}
	})
	s.wantRoom(1, 1)

	s.control(`{"capacity": 2}`)
	var got gatetest.Response
	await(t, "the app's admission", func() bool {
		got = retry()
		return got.Status == http.StatusOK
	})
	var seen gatetest.Request
	check(t, json.Unmarshal([]byte(got.Body), &seen))
	if strings.Contains(fmt.Sprint(seen.Header), ticket) || seen.Header.Get("Ticketing-Ticket") != "" {
		t.Errorf("the shop got the ticket: %v", seen.Header)
	}
	s.wantRoom(2, 0)
}

func (s *sale) checkPreflights(t *testing.T) {
	asks := []string{"Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: ticketing-ticket"}
	s.shielded(t, func() {
		for _, uri := range []string{"/cart?item=1", "/static/shop.css", "/.gate/poll"} {
			got := s.call(t, http.MethodOptions, uri, append(asks, "Origin: "+storefrontOrigin)...)
			allowed := fmt.Sprint(got.Header["Access-Control-Allow-Origin"], got.Header["Access-Control-Allow-Methods"], got.Header["Access-Control-Allow-Headers"])
			if got.Status/100 != 2 || allowed != "["+storefrontOrigin+"] [PUT] [ticketing-ticket]" {
				t.Errorf("a preflight for %s: %+v", uri, got)
			}
		}
	})
	if got := s.call(t, http.MethodOptions, "/static/a", append(asks, "Origin: https://other.example")...); !shows(got, "Shop") {
		t.Errorf("another site's preflight for an open path: %+v", got)
	}
}

// checkAbandonedOrder hangs up on an order whose turn is near enough for the gate to hold it.
func (s *sale) checkAbandonedOrder(t *testing.T) {
	first, second := gateCookie(s.call(t, http.MethodGet, "/")), gateCookie(s.call(t, http.MethodGet, "/"))
	s.control(`{"capacity": 4, "rate": "20/m"}`)
	await(t, "the first buyer's admission", func() bool { return shows(s.call(t, http.MethodGet, "/", "Cookie: "+first), "Shop") })

	conn, err := net.Dial("tcp", s.front)
	check(t, err)
	fmt.Fprint(conn, orderRequest("/order", second, "abandoned"))
	var waited bool
	await(t, "the second buyer's place", func() bool {
		door, err := s.leader().Semaphore(http.MethodGet, "door", "")
		waited = door.Waiting == 1
		return err == nil && door.Held+door.Offered+door.Waiting == 4
	})
	check(t, conn.Close())

	await(t, "the second buyer's admission", func() bool { return shows(s.call(t, http.MethodGet, "/", "Cookie: "+second), "Shop") })
	s.call(t, http.MethodGet, "/", "Cookie: "+second)
	if got := s.ordersOf("abandoned"); got > 0 && waited { // on a slow machine, the turn may come before the hang-up
		t.Errorf("%d orders", got)
	}
}

func (s *sale) checkOrdersWithOneGate(t *testing.T) {
	s.killGate(0)
	const tries = 6
	for range tries {
		if got := s.exchange(t, orderRequest("/order", s.admitted, "retried"), patience); got != "HTTP/1.1 303" {
			t.Errorf("an order: %q", got)
		}
	}
	if got := s.ordersOf("retried"); got != tries {
		t.Errorf("%d orders for %d requests", got, tries)
	}
}
