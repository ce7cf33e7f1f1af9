package gate

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestCookieDomain(t *testing.T) {
	s := newSite(t, 2)
	routes := map[string]http.HandlerFunc{
		"/www": http.RedirectHandler("https://www.shop.example/", http.StatusFound).ServeHTTP,
		"/pay": http.RedirectHandler("https://bank.example/", http.StatusFound).ServeHTTP,
	}
	const apex = "X-Forwarded-Host: Shop.example:8443"
	shared := s.extend(routes, func(c *Config) { c.CookieDomain = ".Shop.example" })
	want(t, shared.browser().Send("GET", "/", navigate, apex), 302, "; Domain=shop.example;")
	elsewhere := shared.browser().Send("GET", "/", navigate, "X-Forwarded-Host: myshop.example")
	equal(t, "a domain that the browser would reject", strings.Contains(elsewhere.Header.Get("Set-Cookie"), "Domain"), false)

	for warnings, g := range []*testGate{shared, s.extend(routes)} {
		b := g.admitted()
		for _, uri := range []string{"/www", "/www", "/pay"} {
			want(t, b.Send("GET", uri, apex), 302)
		}
		s.wantLog("sibling host", warnings)
	}
}

func TestRoomsOnOneHostKeepTheirPlaces(t *testing.T) {
	s := newSite(t, 0)
	s.server.SetSemaphore("other", 0)
	rooms := []*testGate{
		s.gate(),
		s.gate(func(c *Config) { c.Semaphore = "other" }),
		s.gate(func(c *Config) { c.Secrets = []string{"the-secret-of-a-second-door"} }),
		s.gate(func(c *Config) { c.Secrets = []string{"the-secret-of-a-third-door"} }),
	}
	b := &gatetest.Browser{T: t}
	var places []string
	for _, g := range rooms {
		b.URL = g.url
		places = append(places, b.Visit("/").Place().ID)
	}
	equal(t, "the first room has the name that earlier releases read", strings.HasPrefix(b.Cookie, ticket.CookieName+"="), true)
	for i, g := range rooms {
		b.URL = g.url
		equal(t, "place", b.Poll().ID, places[i])
	}
	s.wantRoom(0, 3)
}

func TestQuotedCookie(t *testing.T) {
	b := newSite(t, 0).gate().waiter()
	id := b.Poll().ID
	name, value, _ := strings.Cut(b.Cookie, "=")
	b.Cookie = fmt.Sprintf(`$Version="1"; %s="%s";$Path="/";$Domain="shop.example"`, name, value)
	equal(t, "place", b.Poll().ID, id)
}

func TestStorefront(t *testing.T) {
	s := newSite(t, 0)
	const origin, allowed = "Origin: https://front.example", "Access-Control-Allow-Origin: https://front.example\r\n"
	ask := []string{origin, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: ticketing-ticket"}
	check := append([]string{"X-Forwarded-Method: OPTIONS", "X-Forwarded-Uri: /api"}, ask...)
	entries := map[Mode]string{Off: entryOff, Observe: entryOff, Enforce: entryOpen}
	var g *testGate
	for _, mode := range []Mode{Off, Observe, Enforce} {
		g = s.gate(func(c *Config) { c.Mode, c.Storefronts = mode, []string{"HTTPS://Front.example:443/"} })
		for _, uri := range []string{"/api", "/static/x", pollRoute} {
			want(t, g.browser().Send("OPTIONS", uri, ask...), 204, allowed, "Allow-Headers: ticketing-ticket", "Allow-Methods: PUT")
		}
		want(t, g.browser().Send("GET", checkRoute, check...), 200, preflightHeader, entryHeader+": "+entries[mode]+"\r\n")
		want(t, g.browser().Send("GET", checkRoute+"?nginx", check...), 401)
		want(t, g.browser().Send("GET", refuseRoute, check...), 204, allowed)
		want(t, g.browser().Send("GET", scriptRoute), 200, "text/javascript")
		want(t, g.browser().Send("GET", textsRoute, "Accept-Language: de"), 200, "Warteschlange")
	}
	want(t, g.browser().Send("OPTIONS", "/api", "Origin: https://evil.example", ask[1]), 429)
	s.wantShopUntouched()

	b := g.ticketed()
	_, value, _ := strings.Cut(b.Cookie, "=")
	want(t, b.Send("POST", pollRoute+"?ticket", origin), 200, allowed, "Allow-Credentials: true", ticketHeader+": "+value)
	equal(t, "the ticket for another site", b.Send("POST", pollRoute+"?ticket", "Origin: https://evil.example").Header.Get(ticketHeader), "")
	want(t, g.browser().Send("POST", pollRoute, origin), 200, ticketHeader+": ")
	s.wantRoom(0, 0)
	want(t, b.Send("POST", "/api", origin, crossSite, html), 429, allowed, ticketHeader+": ", `"ahead":0`)
}

func TestPlacesPerAddress(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(c *Config) { c.PlacesPerAddress, c.TrustedProxies = 3, []string{"192.0.2.0/24"} })
	from := func(b *gatetest.Browser, hops string) string {
		return b.Send("POST", pollRoute, "X-Forwarded-For: "+hops).Place().State
	}
	var script []*gatetest.Browser
	for i := range 10 {
		script = append(script, g.ticketed())
		state := from(script[i], fmt.Sprintf("203.0.113.%d, [2001:db8::%d]:80, 192.0.2.%d, 10.0.0.1", i, i, i))
		equal(t, fmt.Sprint("try ", i, " is told full"), state == queue.StateFull, i >= 3)
	}
	equal(t, "another network", from(g.ticketed(), "2001:db8:0:1::1"), queue.StateWaiting)
	s.wantRoom(0, 4)

	const network = "2001:db8::1"
	s.server.SetSemaphore("door", 1)
	equal(t, "the first", from(script[0], "198.51.100.1"), queue.StateAdmitted)
	equal(t, "after an admission", from(script[3], network), queue.StateWaiting)
	equal(t, "the next", from(script[4], network), queue.StateFull)
	s.advance(queue.IdleTimeout + time.Second)
	g.room.sweep(t.Context())
	equal(t, "after the others have left", from(script[4], network) == queue.StateFull, false)
}

func TestPlacesThatAreGoneBlockNobody(t *testing.T) {
	for name, leave := range map[string]func(*site){
		"purged": func(s *site) { must(s.t, s.server.Admin().PurgeSemaphore(s.t.Context(), "door", reservation.Purge{})) },
		"away": func(s *site) {
			must(s.t, s.server.Admin().ResumeSemaphore(s.t.Context(), "door"))
			for range 5 {
				s.advance(time.Minute)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.pause()
			g := s.gate(func(c *Config) { c.PlacesPerAddress = 1 })
			equal(t, "the first", g.ticketed().Poll().State, queue.StatePaused)
			neighbor := g.ticketed()
			g.room.queue.Watch(t.Context())
			equal(t, "beside it", neighbor.Poll().State, queue.StateFull)
			leave(s)
			eventually(t, "the neighbor has joined", func() bool { return neighbor.Poll().State != queue.StateFull })
		})
	}
}

func TestAnInternationalCookieDomainIsSentInASCII(t *testing.T) {
	g := newSite(t, 0).gate(func(c *Config) { c.CookieDomain = "bücher.example" })
	want(t, g.browser().Send("GET", "/", navigate, "X-Forwarded-Host: www.xn--bcher-kva.example"), 302, "; Domain=xn--bcher-kva.example;")
}
