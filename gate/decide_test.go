package gate

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	html      = "Accept: text/html"
	crossSite = "Sec-Fetch-Site: cross-site"
	frame     = "Sec-Fetch-Dest: iframe"
)

func TestGuestsPassWhileNobodyWaits(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	for _, never := range [][]string{{"/", navigate}, {"/a/../"}, {"/", "Sec-Purpose: prefetch"}, {"/socket", "Upgrade: websocket"}} {
		g.browser().Send("GET", never[0], never[1:]...)
	}
	s.wantShopUntouched()
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "DELETE"} {
		want(t, g.browser().Send(method, "/api"), 200, "Cache-Control: private, no-store\r\n", "Set-Cookie: ", ticketHeader+": ")
	}
	want(t, g.browser().Send("GET", "/"), 429)
	s.wantLog("passed as a guest", 3)
	s.advance(time.Second)
	want(t, g.browser().Send("GET", "/", html), 200)
	s.wantRoom(0, 0)

	s.pause()
	want(t, g.browser().Send("GET", "/"), 429)
	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	want(t, g.browser().Send("GET", "/"), 200)
	g.admitted()
	want(t, g.browser().Send("GET", "/"), 429)
}

// slowDoor gives the room a rate, and uses up the grant that is due.
func (s *site) slowDoor(g *testGate, rate string) {
	must(s.t, s.server.Admin().SetSemaphore(s.t.Context(), "door", reservation.Controls{Rate: rate}))
	g.admitted()
}

func TestGuestsOvertakeOnlyAbsentWaiters(t *testing.T) {
	s := newSite(t, 10)
	g := s.gate()
	s.slowDoor(g, "1/m")
	s.gate().waiter()
	want(t, g.browser().Send("GET", "/"), 429)
	for range 5 {
		s.advance(time.Minute)
	}
	s.wantRoom(1, 1)
	want(t, g.browser().Send("GET", "/"), 200)
}

func TestGuestSeesTheResultOfItsOrderOnce(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b := g.browser()
	want(t, b.Send("POST", "/order", navigate, "Origin: "+g.url), 303, "Location: /thanks?order=1", "Set-Cookie: ")
	s.pause()
	want(t, b.Visit("/thanks?order=2"), 429, "Your visit has ended")
	want(t, b.Visit("/thanks?order=1"), 200, "Thank you")
	want(t, b.Visit("/thanks?order=1"), 429)
	s.wantRoom(0, 0)
}

func TestOtherSitesCannotReplaceTheCookie(t *testing.T) {
	for _, capacity := range []int{0, 1} {
		t.Run(fmt.Sprint("capacity ", capacity), func(t *testing.T) {
			b := newSite(t, capacity).gate().browser()
			b.Send("POST", "/return", navigate, crossSite)
			b.Send("POST", "/return", html, "Origin: https://bank.example")
			b.Send("OPTIONS", "/api", fetch)
			result := b.Send("GET", "/thanks?order=1", navigate, crossSite, frame)
			equal(t, "cookie", b.Cookie, "")
			if capacity == 0 {
				want(t, result, 429, "Refresh: 0; url=/.gate/enter?to=%2Fthanks%3Forder%3D1\r\n")
			}
		})
	}
}

// app sends a request with its ticket in the header, and keeps a new one if it is told to.
type app struct {
	gate   *testGate
	ticket string
	frozen bool
}

func (a *app) send(method, uri string) gatetest.Response {
	r := a.gate.browser().Send(method, uri, ticketHeader+": "+a.ticket)
	if next := r.Header.Get(ticketHeader); next != "" && (a.ticket == "" || !a.frozen) {
		a.ticket = next
	}
	return r
}

func TestAppsEnterInOrder(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	apps := []*app{{gate: g}, {gate: g, frozen: true}, {gate: g}}
	for i, a := range apps {
		want(t, a.send("POST", "/echo"), 429, `"state":"refused"`, `"waiting_page":"/.gate/wait?to=%2F"`, `"place":{`, "Retry-After: 1\r\n")
		s.wantRoom(0, i)
		want(t, a.send("POST", "/echo"), 429, fmt.Sprintf(`"ahead":%d`, i), methodHeader+": POST")
	}
	s.wantShopUntouched()
	s.server.SetSemaphore("door", 1)
	for i, a := range apps {
		for _, behind := range apps[i+1:] {
			want(t, behind.send("POST", "/echo"), 429)
		}
		passed := a.send("POST", "/echo")
		want(t, passed, 200, "Cache-Control: private, no-store")
		equal(t, "the shop saw the ticket", strings.Contains(passed.Body, a.ticket), false)

		s.failWith(http.StatusServiceUnavailable)
		want(t, a.send("POST", "/echo"), 200)
		s.connect(s.server)
		want(t, a.send("GET", "/thanks?order=1"), 200)
		s.wantRoom(min(1, len(apps)-i-1), max(0, len(apps)-i-2))
	}
}

func TestNewAppLearnsThatTheSaleIsClosed(t *testing.T) {
	s := newSite(t, 1)
	must(t, s.server.Admin().CloseSemaphore(t.Context(), "door", "sold out"))
	g := s.gate()
	g.room.queue.Watch(t.Context())
	want(t, g.browser().Send("GET", "/api"), 429, `"place":{"state":"closed"`, "sold out", "Retry-After: 30\r\n")
}

func TestWhatNeverJoins(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	b := g.ticketed()
	want(t, b.Send("GET", "/", navigate, "Sec-Purpose: prefetch;prerender"), 429, "application/json")
	want(t, b.Send("HEAD", "/"), 429)
	want(t, b.Send("GET", "/thanks?order=1", fetch), 429)
	want(t, b.Send("POST", pollRoute+"?ticket"), 200)
	want(t, b.Send("GET", pollRoute), 405)
	want(t, b.Send("GET", "/static/shop.css"), 200)
	for range 20 {
		want(t, g.browser().Send("POST", "/cart"), 429)
	}
	s.wantRoom(0, 0)

	joined := b.Send("GET", "/api", fetch)
	want(t, joined, 429, "Set-Cookie: ", "Refresh: 0; url=/.gate/wait?to=%2Fapi\r\n")
	equal(t, "a cookie's value in a header", joined.Header.Get(ticketHeader), "")
	s.wantRoom(0, 1)
	want(t, b.Send("POST", pollRoute), 200, "Set-Cookie: "+b.Cookie+"; Path=/; Max-Age=86400")
}

func TestEveryClientCanSeeTheWait(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	b := g.ticketed()
	want(t, b.Send("GET", "/gig", html, "Sec-Fetch-Mode: same-origin"), 429, "You are in the queue")
	want(t, b.Send("GET", "/gig", navigate, frame), 429, "You are in the queue")
	want(t, b.Send("GET", "/gig", "HX-Request: true", "HX-Boosted: true"), 429, "Hx-Redirect: /.gate/wait?to=%2Fgig\r\n")
	want(t, b.Send("POST", "/cart", "HX-Request: true", "Referer: "+g.url+"/seats"), 429, "Hx-Redirect: /.gate/wait?to=%2Fseats\r\n")
	want(t, b.Send("GET", waitRoute+"?to=%2Fgig"), 429, "You are in the queue")
	s.wantRoom(0, 1)
	s.server.SetSemaphore("door", 1)
	want(t, b.Send("GET", waitRoute+"?to=%2Fgig"), 200, "Refresh: 0; url=/gig\r\n")
}

func TestCrawlersAndBalancersKeepTheSite(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	for _, check := range []string{
		"GET /.gate/health HTTP/1.1\nHost: shop\n\n", "OPTIONS / HTTP/1.0\n\n", "GET / HTTP/1.1\nHost: shop\nUser-Agent: ELB-HealthChecker/2.0\n\n",
	} {
		want(t, g.dial(check).response(), 200, "ok")
	}
	want(t, g.browser().Send("GET", checkRoute, "X-Forwarded-Method: GET", "X-Forwarded-Uri: /", "User-Agent: kube-probe/1.30"), 429)
	want(t, g.browser().Send("GET", g.browser().Send("GET", "/gig", html).Header.Get("Location"), html), 429, "Retry-After: ")
	want(t, g.browser().Send("GET", "/robots.txt?add-to-cart=1"), 429)
	want(t, g.browser().Send("POST", "/robots.txt"), 429)
	s.wantShopUntouched()
	want(t, g.browser().Send("GET", "/robots.txt"), 200)
	s.wantRoom(0, 0)
}

func TestLongURLs(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	b := g.browser()
	long := "/gig?ref=" + strings.Repeat("%20", 2500)
	small := func(r gatetest.Response) gatetest.Response {
		t.Helper()
		var header strings.Builder
		r.Header.Write(&header)
		equal(t, "fits in nginx's buffer:\n"+header.String(), header.Len() < 4000, true)
		return r
	}
	want(t, small(b.Send("GET", long, navigate)), 429, "Set-Cookie: ", `"long":true`)
	want(t, small(b.Send("GET", long, navigate)), 429, `"ahead":0`)
	want(t, small(b.Send("POST", long, navigate, "Referer: "+g.url+long)), 303, "Location: /.gate/unsent?to=%2Fgig\r\n")
	for _, uri := range []string{long, long[:maxURIBytes/2]} {
		want(t, small(b.Send("GET", uri, "HX-Request: true", "HX-Boosted: true")), 429)
	}
	want(t, small(b.Send("GET", viaExactly(enterRoute, long), navigate)), 302, "Location: /gig\r\n")
	s.server.SetSemaphore("door", 1)
	want(t, small(b.Send("GET", long, navigate)), 200, "Set-Cookie: ")
	equal(t, "URL at the shop", s.shop.Requests()[0].URI, long)
}

func TestObserveReportsWhatWouldFail(t *testing.T) {
	s := newSite(t, 0)
	redirect := http.RedirectHandler("https://www.shop.example/", http.StatusFound).ServeHTTP
	b := s.extend(map[string]http.HandlerFunc{"/apex": redirect}, func(c *Config) { c.Mode = Observe }).browser()
	b.Visit("/")
	b.Send("POST", "/cart", navigate, "Sec-Fetch-Site: same-origin")
	b.Send("POST", "/api", fetch, "Origin: "+b.URL)
	s.wantLog("WARN", 0)
	b.Send("POST", "/ipn")
	b.Send("POST", "/return", navigate, crossSite)
	b.Send("POST", "/api", fetch, crossSite, "Origin: https://front.example")
	b.Send("GET", "/apex", navigate, "X-Forwarded-Host: shop.example")
	for _, advice := range []string{"add a webhook to --open", "a payment's return", "--storefront https://front.example", "--cookie-domain shop.example"} {
		s.wantLog(advice, 1)
	}
}
