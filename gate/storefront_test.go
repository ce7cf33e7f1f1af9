package gate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	storeOrigin = "https://www.festival.example"
	fromStore   = "Origin: " + storeOrigin
)

func withStore(cfg *Config) { cfg.Storefronts = []string{storeOrigin} }

func ticketOf(b *gatetest.Browser) string {
	_, ticket, _ := strings.Cut(b.Cookie, "=")
	return ticket
}

func (g *testGate) handOver(origin, to, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, viaExactly(enterRoute, to), strings.NewReader(body))
	r.Header = http.Header{"Origin": {origin}, "Sec-Fetch-Mode": {"navigate"}, "Sec-Fetch-Site": {"cross-site"}}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	return w
}

func TestHandoverSetsOnlyAnAdmittedTicketOfAStorefront(t *testing.T) {
	s := newSite(t, 1)
	g, other := s.gate(withStore), s.gate(withStore)
	admitted := "ticket=" + ticketOf(g.admitted())

	w := other.handOver(storeOrigin, "/checkout?cart=1", admitted)
	equal(t, "redirect", fmt.Sprint(w.Code, w.Header()["Location"]), "303 [/checkout?cart=1]")
	cookie, attributes, _ := strings.Cut(w.Header().Get("Set-Cookie"), ";")
	equal(t, "attributes", attributes, " Path=/; Max-Age=86400; HttpOnly; SameSite=Lax")
	equal(t, "passes", passes(g.as(&gatetest.Browser{T: t, Cookie: cookie})), true)

	for name, w := range map[string]*httptest.ResponseRecorder{
		"another site":    g.handOver("https://other.example", "/checkout", admitted),
		"a hidden origin": g.handOver("null", "/checkout", admitted),
		"a waiter":        g.handOver(storeOrigin, "/checkout", "ticket="+ticketOf(g.waiter())),
		"no place":        g.handOver(storeOrigin, "/checkout", "ticket="+ticketOf(g.ticketed())),
		"a broken ticket": g.handOver(storeOrigin, "/checkout", admitted+"x"),
		"a long body":     g.handOver(storeOrigin, "/checkout", strings.Repeat("&", maxHandoverBytes)+admitted),
		"no body":         g.handOver(storeOrigin, "/checkout", ""),
		"--off":           s.gate(withStore, func(cfg *Config) { cfg.Mode = Off }).handOver(storeOrigin, "/checkout", admitted),
	} {
		equal(t, name, fmt.Sprint(w.Code, w.Header()["Location"], w.Header()["Set-Cookie"]), "303 [/checkout] []")
	}
	s.wantRoom(1, 1)

	equal(t, "another host", g.handOver(storeOrigin, "//other.example/", admitted).Header().Get("Location"), "/other.example/")
	long := "/checkout?a=" + strings.Repeat("x", maxURIBytes) + `&b="`
	equal(t, "a long URL", strings.Contains(g.handOver(storeOrigin, long, admitted).Body.String(), `xx&amp;b=&#34;">`), true)
}

func TestRedirectsThatAreLeftToTheScript(t *testing.T) {
	const origin = "https://api.example"
	s := newSite(t, 1)
	s.shopURL = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(originHeader) != "" {
			t.Error("the shop got " + originHeader)
		}
		w.Header().Set("Location", r.URL.Query().Get("to"))
		w.WriteHeader(http.StatusMovedPermanently)
	}))
	b := s.gate(withStore).browser()
	for location, left := range map[string]bool{
		"/next": false, origin + "/next": false,
		"https://files.example/a": true, "//files.example/a": true, `/\files.example/a`: true,
		origin + ".files.example/": true, origin + ":8443/": true, origin + "@files.example/": true,
	} {
		uri := "/static/?to=" + url.QueryEscape(location)
		want(t, b.Send("GET", uri, fromStore), 301, "\nLocation: "+location)
		r := b.Send("GET", uri, fromStore, originHeader+": "+origin)
		equal(t, location+" is hidden from the browser", r.Header.Get("Location") == "", left)
		if left {
			want(t, r, 301, locationHeader+": "+location, "Cache-Control: private, no-store", "Vary: "+originHeader)
		}
	}
}

func TestPeekNeverJoins(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	want(t, g.browser().Send("GET", peekRoute+"?method=POST&to=/webhook"), 200, `{"open":true,"admitted":false,"cookie":false}`)
	want(t, g.ticketed().Send("GET", peekRoute+"?method=POST&to=/cart"), 200, `{"open":false,"admitted":false,"cookie":true}`)
	s.wantRoom(0, 0)
	want(t, g.admitted().Send("GET", peekRoute+"?method=POST&to=/cart"), 200, `{"open":false,"admitted":true,"cookie":true}`)
}

// A storefront's calls without credentials replace the header's ticket, and leave the cookie as it was.
func TestLaterHeaderOutranksAStorefrontsCookie(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate(withStore)
	stale := g.admitted()
	s.advance(2 * time.Hour)
	current := g.as(stale)
	want(t, current.Visit("/"), 200)
	header := ticketHeader + ": " + ticketOf(current)
	want(t, g.as(stale).Send("POST", pollRoute+"?ticket", fromStore, header), 200, header)

	stranger := ticketHeader + ": " + ticketOf(g.ticketed())
	want(t, g.as(current).Send("POST", pollRoute+"?ticket", fromStore, stranger), 200, header)
}

func TestOnlyAnotherSiteGetsAPartitionedCookie(t *testing.T) {
	g := newSite(t, 1).gate(withStore)
	want(t, g.browser().Send("POST", pollRoute, fromStore, "Sec-Fetch-Site: cross-site"), 200, "Secure; SameSite=None; Partitioned", hintsHeader+": handover")
	r := g.browser().Send("POST", pollRoute, fromStore, "Sec-Fetch-Site: same-site")
	want(t, r, 200, "HttpOnly; SameSite=Lax\r\n")
	equal(t, "hints", r.Header.Get(hintsHeader), "")
}

func TestStorefrontsCallForHTMLIsRefusedReadablyOverPlainHTTP(t *testing.T) {
	g := newSite(t, 0).gate(withStore)
	header := ticketHeader + ": " + ticketOf(g.ticketed())
	for _, method := range []string{"GET", "POST"} {
		r := g.browser().Send(method, "/cart", fromStore, header, "Accept: text/html, */*")
		want(t, r, 429, stateHeader+": refused", "Access-Control-Allow-Origin: "+storeOrigin)
	}
}
