package gate

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// heldSite has a gate whose next grant is 1 s away, and a client with a ticket.
type heldSite struct {
	*site
	gate   *testGate
	cookie string
}

func newHeldSite(t *testing.T, changes ...func(*Config)) heldSite {
	s := newSite(t, 10)
	g := s.gate(changes...)
	s.slowDoor(g, "1/s")
	return heldSite{s, g, g.ticketed().Cookie}
}

func (s heldSite) order(name string) *rawConn {
	body := "name=" + name
	return s.gate.dial(fmt.Sprintf("POST /order HTTP/1.1\nHost: shop\nCookie: %s\nContent-Type: application/x-www-form-urlencoded\nContent-Length: %d\n\n%s",
		s.cookie, len(body), body))
}

func (s heldSite) awaitHolds(n int) {
	eventually(s.t, fmt.Sprint(n, " unsafe requests are held"), func() bool {
		s.gate.room.holds.mu.Lock()
		defer s.gate.room.holds.mu.Unlock()
		return len(s.gate.room.holds.latest) == n
	})
}

func TestRequestsAreHeldForANearTurn(t *testing.T) {
	s := newHeldSite(t)
	order := s.order("first")
	s.awaitHolds(1)
	asset := s.gate.dial("GET /image HTTP/1.1\nHost: shop\nCookie: " + s.cookie + "\n\n")
	eventually(t, "both are held", func() bool { return s.gate.allowances.held.inUse() == 2 })
	equal(t, "requests at the shop", len(s.shop.Requests()), 1)
	want(t, s.gate.ticketed().Send("GET", "/api"), 429, `"ahead":1`) // 2 s away

	s.advance(time.Second)
	want(t, order.response(), 303, "Set-Cookie: ")
	want(t, asset.response(), 200)
	equal(t, "orders", fmt.Sprint(s.shop.Orders()), "[first]")
}

func TestDoubleClickIsOneOrder(t *testing.T) {
	s := newHeldSite(t)
	first := s.order("first")
	s.awaitHolds(1)
	second := s.order("second")
	want(t, first.response(), 429)
	s.awaitHolds(1)
	s.advance(time.Second)
	want(t, second.response(), 303)
	equal(t, "orders", fmt.Sprint(s.shop.Orders()), "[second]")
}

func TestSlowOrderDoesNotDisplaceItsRetry(t *testing.T) {
	s := newHeldSite(t)
	slow := s.gate.dial("POST /order HTTP/1.1\nHost: shop\nCookie: " + s.cookie + "\nContent-Length: 2\n\nx")
	eventually(t, "its body is being read", func() bool { return s.gate.allowances.held.inUse() == 1 })
	retry := s.order("retry")
	s.awaitHolds(1)
	fmt.Fprint(slow, "x")
	want(t, slow.response(), 429)
	s.advance(time.Second)
	want(t, retry.response(), 303)
	equal(t, "orders", fmt.Sprint(s.shop.Orders()), "[retry]")
}

func TestAbandonedOrderIsDropped(t *testing.T) {
	s := newHeldSite(t)
	abandoned := s.order("first")
	s.awaitHolds(1)
	abandoned.Close()
	s.awaitHolds(0)
	s.advance(time.Second)
	want(t, s.order("retry").response(), 303)
	equal(t, "orders", fmt.Sprint(s.shop.Orders()), "[retry]")
}

func TestWhatCannotBeHeldIsRefused(t *testing.T) {
	s := newHeldSite(t)
	large := strings.Repeat("x", maxHeldBodyBytes)
	want(t, s.order(large).response(), 429, `"eta_seconds"`)
	rest := " HTTP/1.1\nHost: shop\nCookie: " + s.cookie + "\n"
	want(t, s.gate.dial(fmt.Sprintf("POST /order%sTransfer-Encoding: chunked\n\n%x\nx%s\n0\n\n", rest, len(large)+1, large)).response(), 429)
	want(t, s.gate.dial("GET "+checkRoute+rest+"X-Forwarded-Method: POST\nX-Forwarded-Uri: /order\n\n").response(), 429)
	equal(t, "orders", len(s.shop.Orders()), 0)

	s.advance(time.Second)
	want(t, s.gate.dial(fmt.Sprintf("POST /upload%sTransfer-Encoding: chunked\n\n%x\n%s\n0\n\n", rest, 2*len(large), large+large)).response(),
		200, fmt.Sprint(2*len(large)))
}

func TestHoldEnds(t *testing.T) {
	s := newHeldSite(t, func(c *Config) { c.timeouts.hold = time.Millisecond })
	want(t, s.order("first").response(), 429, `"ahead":0`)
	s.wantRoom(1, 1)
}

func TestOnlyAssetsAreHeldForLong(t *testing.T) {
	s := newSite(t, 10)
	g := s.gate()
	s.slowDoor(g, "6/m")
	b := g.ticketed()
	want(t, b.Send("POST", "/order"), 429, `"eta_seconds":10`)
	want(t, b.Send("POST", "/report", "Sec-Fetch-Dest: report"), 429)
	want(t, b.Send("GET", "/api", "Sec-Fetch-Dest: empty"), 429)
	want(t, b.Send("GET", "/api"), 429)

	rest := " HTTP/1.1\nHost: shop\nCookie: " + b.Cookie + "\n"
	assets := []*rawConn{
		g.dial("GET /thumb" + rest + "Sec-Fetch-Dest: image\n\n"),
		g.dial("GET /theme" + rest + "Accept: text/css,*/*;q=0.1\n\n"),
		g.dial("GET " + checkRoute + rest + "X-Forwarded-Method: GET\nX-Forwarded-Uri: /app.js\n\n"),
	}
	eventually(t, "the assets are held", func() bool { return g.allowances.held.inUse() == len(assets) })
	want(t, g.ticketed().Send("GET", "/logo.png"), 429, `"ahead":1`) // 20 s away
	s.advance(10 * time.Second)
	for _, asset := range assets {
		want(t, asset.response(), 200)
	}
}

func TestAnOrderThatTheServerDelaysIsNotSent(t *testing.T) {
	const limit = 10 * time.Millisecond
	s := newSite(t, 10)
	server := *s.api.Load()
	s.replaceServer(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(2 * limit)
		server.ServeHTTP(w, r)
	})
	b := s.gate(func(c *Config) { c.timeouts.hold = limit }).ticketed()
	want(t, b.Send("POST", "/order"), 429, `"state":"admitted"`, "Retry-After: 1\r")
	s.wantShopUntouched()
	want(t, b.Send("POST", "/order"), 303)
}
