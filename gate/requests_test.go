package gate

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestFirstVisit(t *testing.T) {
	s := newSite(t, 1)
	b := s.gate().browser()
	const page = "/gig?seat=a%26b"

	first := b.Send("GET", page, navigate)
	want(t, first, 302, "Location: /.gate/enter?to=", "; Path=/; Max-Age=86400; HttpOnly; SameSite=Lax\r\n")
	want(t, b.Send("GET", first.Header.Get("Location"), navigate), 302, "Location: "+page+"\r\n")
	s.wantRoom(0, 0)

	want(t, b.Send("GET", page, navigate), 302, "Location: "+page+"\r\n", "Set-Cookie: ")
	s.wantRoom(1, 0)
	s.wantShopUntouched()

	inside := b.Send("GET", page, navigate)
	want(t, inside, 200, "<h1>Shop", "Cache-Control: private, max-age=0, no-cache\r\n")
	equal(t, "Set-Cookie of a forwarded response", inside.Header.Get("Set-Cookie"), "")
	reached := s.shop.Requests()[0]
	equal(t, "URL at the shop", "http://"+reached.Host+reached.URI, b.URL+page)
}

func TestBuyersEnterInOrderThroughAnyGate(t *testing.T) {
	s := newSite(t, 1)
	gates := []*testGate{s.gate(), s.gate()}
	inside := gates[0].admitted()
	var waiters []*gatetest.Browser
	for i := range 4 {
		waiters = append(waiters, gates[i%2].waiter())
		p := waiters[i].Poll()
		equal(t, "ahead", *p.Ahead, i)
		equal(t, "legible reference", regexp.MustCompile(`^\w{4}-\w{4}-\w{4}$`).MatchString(p.ID), true)
	}
	for i, b := range waiters {
		want(t, inside.Navigate("POST", "/order"), 200, "Thank you")
		s.settle()
		for _, behind := range waiters[i+1:] {
			equal(t, "state of a later buyer", behind.Poll().State, queue.StateWaiting)
			equal(t, "a later buyer passes", passes(behind), false)
		}
		inside = gates[(i+1)%2].as(b)
		equal(t, "state", inside.Poll().State, queue.StateAdmitted)
	}
}

func TestWithoutCookies(t *testing.T) {
	s := newSite(t, 1)
	b := s.gate().browser()
	next := b.Send("GET", "/gig", navigate).Header.Get("Location")
	b.Cookie = ""
	want(t, b.Send("GET", next, navigate), 429, "Cookies are needed", `href="/gig"`)
	want(t, b.Send("POST", pollRoute), 403, queue.StateCookies)
	s.wantRoom(0, 0)
}

func TestFormIsNeverReplayed(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	b := g.browser()

	// A bank's cross-site POST carries no cookie, and its refusal must not replace the one that the browser has.
	refusal := b.Send("POST", "/order", navigate, "Referer: https://bank.example/3ds")
	want(t, refusal, 303, "Location: /.gate/unsent?to=%2F\r\n")
	equal(t, "cookie", b.Cookie, "")

	waiting := b.Navigate("POST", "/order", "Referer: "+g.url+"/checkout")
	want(t, waiting, 429, "an earlier attempt may have", `"state":"waiting"`, `href="/checkout"`)

	// Even a buyer who need not wait is told.
	s.server.SetSemaphore("door", 2)
	want(t, g.browser().Navigate("POST", "/a/../order"), 429, "an earlier attempt may have", `"state":"admitted"`)
	s.wantShopUntouched()
}

func TestTabsShareOnePlace(t *testing.T) {
	s := newSite(t, 0)
	g, longer := s.gate(), s.gate(func(c *Config) { c.Visit = 10 * time.Minute })
	b := g.browser()
	b.Send("GET", "/", navigate)
	first := g.as(b).Visit("/").Place()
	equal(t, "ID in a tab that raced", g.as(b).Visit("/other").Place().ID, first.ID)
	equal(t, "state at a gate with other terms", longer.as(b).Visit("/").Place().State, queue.StateWaiting)
	b.Visit("/")
	equal(t, "Set-Cookie of a reload", b.Visit("/").Header.Get("Set-Cookie"), "")
	s.wantRoom(0, 1)

	s.advance(queue.IdleTimeout - time.Second)
	equal(t, "state after a long sleep", b.Poll().State, queue.StateWaiting)
	s.advance(queue.IdleTimeout + time.Second)
	equal(t, "place after too long", b.Poll(), gatetest.Place{State: queue.StateLost, ID: first.ID, Ended: "idle"})
	s.wantRoom(0, 0)

	again := g.as(b).Visit("/")
	want(t, again, 429, "closed or asleep for too long", `"state":"waiting"`)
	equal(t, "rejoined under the old ID", again.Place().ID == first.ID, false)
	equal(t, "ID in another tab", longer.as(b).Visit("/").Place().ID, again.Place().ID)
	s.wantRoom(0, 1)
}

func TestOpenList(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate().browser()
	for _, uri := range []string{"/static/../echo", "/static/%2e%2e/echo", "/static//x", "//static/x", "/static/..;/echo", "/x/static/", "/x?/static/", "/webhook/"} {
		want(t, b.Send("GET", uri, fetch), 429)
	}
	s.wantShopUntouched()
	b.Cookie = ""
	want(t, b.Send("GET", "/st%61tic/shop.css", fetch), 200, "Cache-Control: public, max-age=3600")
	want(t, b.Send("POST", "/webhook", navigate), 204)
	equal(t, "cookie", b.Cookie, "")
}

func TestHeadersCannotLeadOffTheOpenList(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	inside, b := g.admitted(), g.browser()
	const uri = "/static/cart"
	for _, header := range []string{
		"X-Original-URL: /cart", "X-Rewrite-URL: /static/../cart", "X_Original_URI: http://shop/cart", "PATH_INFO: cart",
		"SCRIPT_NAME: /static", "X-Script-Name: /static",
	} {
		want(t, b.Send("POST", uri, header), 429)
		want(t, b.Send("GET", checkRoute, header, "X-Forwarded-Method: POST", "X-Forwarded-Uri: "+uri), 429)
	}
	want(t, b.Send("POST", uri, "X-Original-URL: "+uri, "X-Original-URL: /cart"), 429)
	equal(t, "requests at the shop", len(s.shop.Requests()), 1)
	s.wantLog(`keeps an open path closed" request="POST /static/cart" host=127.0.0.1 header=X-Script-Name`, 1)
	want(t, b.Send("POST", "/webhook?id=1", "X-Original-URL: /webhook?id=1"), 204)
	want(t, b.Send("POST", "/webhook", "X-Original-URL: https://shop/webhook"), 204)
	want(t, inside.Send("GET", uri, "X-Original-URL: /cart"), 200, "Cache-Control: private")
}

func TestProtect(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) { c.Protect, c.Open = []string{"/gig/"}, []string{"/gig/poster"} }).browser()
	for uri, status := range map[string]int{"/": 200, "/about/": 200, "/gig/poster": 200, "/gig/": 429, "/%67ig/": 429, "/about/../gig/": 429, "//about": 429} {
		want(t, b.Send("GET", uri, fetch), status)
	}
}

func TestPatternsWithQueriesWarn(t *testing.T) {
	s := newSite(t, 0)
	b := s.gate(func(c *Config) { c.Open = []string{`/\?wc-api=`, `/?edd-listener=`, `/health/?$`, `(?i)/a=`} }).browser()
	want(t, b.Send("POST", "/?wc-api=stripe"), 200)
	want(t, b.Send("POST", "/"), 429)
	s.wantLog("further parameters pass too", 1)
	s.wantLog("to match a query", 1)
}

func TestDoubtfulOpenPatternsWarn(t *testing.T) {
	s := newSite(t, 0)
	s.gate(func(c *Config) {
		c.Open = []string{"GET /", "/$", "/tickets,/cart", `/tickets(/\|$)`, `/a{1,2}(/|$)`}
	})
	s.wantLog("matches every path", 1)
	s.wantLog("matches that character", 2)
}

func TestRedirectsStayOnTheSite(t *testing.T) {
	s := newSite(t, 10)
	g := s.gate()
	b := g.admitted()
	for _, to := range []string{"//evil.example/", `/\evil.example`, "https://evil.example/", "/\t/evil.example", "/%", ""} {
		location := b.Send("GET", enterRoute+"?to="+url.QueryEscape(to)).Header.Get("Location")
		equal(t, "a local target: "+location, location == "/" || strings.HasPrefix(location, "/evil.example"), true)
	}
	want(t, g.browser().Visit("//evil.example/"), 200)
	b = g.browser()
	b.Send("GET", "/", navigate)
	want(t, b.Send("GET", "//evil.example/", navigate), 302, "Location: /evil.example/")
}

func TestForgedCookie(t *testing.T) {
	s := newSite(t, 10)
	s.server.SetSemaphore("other", 10)
	s.pause()
	g := s.gate()
	admitted := ticket.Visitor{ID: 1, Serial: 1, Admitted: s.server.Now().UnixMilli()}
	for _, cookie := range []string{
		ticket.CookieName + "=",
		ticket.CookieName + "=" + strings.Repeat("A", 54),
		s.gate(func(c *Config) { c.Secrets = []string{"another-secret-entirely"} }).room.cookies.Cookie(admitted, ticket.Jar{}, "", false).String(),
		s.gate(func(c *Config) { c.Semaphore = "other" }).room.cookies.Cookie(admitted, ticket.Jar{}, "", false).String(),
	} {
		forged := func() *gatetest.Browser { return &gatetest.Browser{T: t, URL: g.url, Cookie: cookie} }
		want(t, forged().Send("GET", "/"), 429)
		want(t, forged().Send("POST", pollRoute), 403, queue.StateLost)
		want(t, forged().Send("GET", "/", navigate), 302, "Set-Cookie: "+ticket.CookieName+"_")
	}
	s.wantRoom(0, 0)
	s.wantShopUntouched()

	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	want(t, g.admitted().Send("GET", "/", "Cookie: a=b; "+ticket.CookieName+"=from-a-sibling-domain"), 200)
}

func TestSecretRotation(t *testing.T) {
	s := newSite(t, 10)
	const next = "the-next-secret-for-tests"
	old := s.gate()
	both := s.gate(func(c *Config) { c.Secrets = []string{next, secret} })
	rotated := s.gate(func(c *Config) { c.Secrets = []string{next} })
	before, during := old.admitted(), both.admitted()
	s.pause()
	equal(t, "an old cookie during the rotation", passes(both.as(before)), true)
	equal(t, "a new cookie after it", passes(rotated.as(during)), true)
	equal(t, "an old cookie after it", passes(rotated.as(before)), false)
}

func TestOffAndObserveNeedNoServer(t *testing.T) {
	s := newSite(t, 0)
	waiting := s.gate().waiter()
	for _, mode := range []Mode{Off, Observe} {
		g := s.gate(func(c *Config) { c.Mode, c.Secrets = mode, nil })
		b := g.browser()
		want(t, b.Visit("/gig"), 200, "Cache-Control: public")
		want(t, b.Navigate("POST", "/cart"), 200)
		want(t, b.Send("POST", "/webhook"), 204)
		for range 2 {
			want(t, b.Send("POST", "/paypal/ipn?key=hush"), 200)
		}
		want(t, b.Send("GET", checkRoute, "X-Forwarded-Method: GET", "X-Forwarded-Uri: /"), 200)
		equal(t, "cookie", b.Cookie, "")
		equal(t, "state of an earlier waiter", g.as(waiting).Poll().State, queue.StateAdmitted)
	}
	for line, count := range map[string]int{
		`"would queue" request="GET /gig" host=127.0.0.1`: 1, `"would refuse a form" request="POST /cart"`: 1, `"would refuse" request="POST /paypal/ipn"`: 1,
		"POST /webhook": 0, "hush": 0,
	} {
		s.wantLog(line, count)
	}
}

func TestForwardAuth(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate(func(c *Config) { c.Shop = "" })
	ask := func(b *gatetest.Browser, route, method, uri string, headers ...string) gatetest.Response {
		return b.Send("GET", route, append(headers, "X-Forwarded-Method: "+method, "X-Forwarded-Uri: "+uri)...)
	}
	const nginx = checkRoute + "?nginx"
	b, second := g.browser(), g.browser()
	want(t, ask(b, checkRoute, "POST", "/webhook"), 200, "Ticketing-Gate: open")
	want(t, ask(b, checkRoute, "POST", "/a/../order", navigate), 303, "Location: "+unsentRoute)
	want(t, ask(g.browser(), checkRoute, "GET", "/static/../x", fetch), 429)
	want(t, ask(g.browser(), checkRoute, "GET", "/static/x", "Upgrade: h2c"), 429)
	want(t, ask(b, checkRoute, "GET", "/gig?a", navigate, "X-Forwarded-Proto: https"), 302, "Location: /.gate/enter?to=%2Fgig%3Fa", "; Secure")
	want(t, ask(b, nginx, "GET", "/gig?a", navigate), 401)
	s.wantRoom(0, 0)
	want(t, ask(b, refuseRoute, "GET", "/gig?a", navigate), 302, "Location: /gig?a", "Set-Cookie: ")
	for _, route := range []string{checkRoute, nginx} {
		pass := ask(b, route, "GET", "/gig?a", navigate)
		want(t, pass, 200, "Ticketing-Gate: private")
		equal(t, "Set-Cookie of a pass", pass.Header.Get("Set-Cookie"), "")
	}
	ask(second, checkRoute, "GET", "/", navigate)
	want(t, ask(second, checkRoute, "GET", "/", navigate), 429, "You are in the queue")

	for _, uri := range []string{"", "x", "/%zz", "/gig#/static/", pollRoute} {
		want(t, ask(b, checkRoute, "GET", uri), 400)
		want(t, ask(b, nginx, "GET", uri), 401)
		want(t, ask(b, refuseRoute, "GET", uri), 400)
	}
	want(t, b.Send("GET", "/"), 404)
	want(t, ask(b, checkRoute, "GET", "/thanks?order=1", navigate), 200)
	s.settle()
	equal(t, "state after the first buyer is done", second.Poll().State, queue.StateAdmitted)
}
