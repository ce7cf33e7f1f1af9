package sitecheck

import (
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

// rewrites changes the URI on its way to the gate.
func rewrites(pattern, replacement string) rule {
	return at(pattern, func(x exchange) reply {
		x.URL, _ = url.Parse(regexp.MustCompile(pattern).ReplaceAllString(x.RequestURI, replacement))
		return x.pass()
	})
}

// below applies one rule to the shop at /shop/, and another to the rest of the site.
func below(shop, rest rule) rule {
	gated := regexp.MustCompile(`^/(shop|\.gate)/`)
	return func(x exchange) reply {
		if gated.MatchString(x.RequestURI) {
			return shop(x)
		}
		return rest(x)
	}
}

func redirectsToItself(headers ...string) rule {
	return func(x exchange) reply {
		r := answers(302, "", headers...)(x)
		r.Header().Set("Location", "https://"+x.Host+x.RequestURI)
		return r
	}
}

func TestTheDoorMustWork(t *testing.T) {
	refusing := func(status int, code string) http.Handler {
		return answers(status, `{"code":"`+code+`"}`, "Content-Type: application/problem+json")
	}
	both := func(server http.Handler) [2]http.Handler { return [2]http.Handler{server, server} }
	controls := func(c reservation.Controls) func(*testing.T, *clienttest.Server) {
		return func(t *testing.T, s *clienttest.Server) { must(t, s.Admin().SetSemaphore(t.Context(), "door", c)) }
	}
	closed := func(t *testing.T, s *clienttest.Server) {
		must(t, s.Admin().CloseSemaphore(t.Context(), "door", "Sold out"))
	}
	longVisit := func(_ *testing.T, cfg *gate.Config) { cfg.Visit, cfg.MaxVisit = 3*time.Hour, 3*time.Hour }
	election := answers(200, `{"serial":"1","seen":{},"door":{"fault":"no_leader"}}`)
	probe := "&" + echo.ProbeDoor + "$"
	runAll(t, map[string]scenario{
		"closed":         {prepare: closed},
		"scheduled":      {prepare: controls(reservation.Controls{OpenAt: time.Now().Add(time.Hour)})},
		"election":       {rule: at(probe, once(election))},
		"no capacity":    {prepare: controls(reservation.Controls{Capacity: new(0)}), warns: "capacity of 0"},
		"cut query":      {rule: rewrites(probe, ""), warns: "part of its query"},
		"misnamed":       {gates: calendar("room,paths\ndoor,/tickets\njazz,/cart\n"), fails: `no semaphore "jazz"`},
		"no leader":      {servers: both(refusing(503, "no_leader")), fails: "no leader"},
		"wrong token":    {servers: both(refusing(401, "unauthorized")), fails: "client token"},
		"wrong prefix":   {servers: both(refusing(403, "forbidden")), fails: "key prefixes"},
		"one gate":       {servers: [2]http.Handler{1: refusing(401, "unauthorized")}, fails: "client token"},
		"lease too long": {gates: longVisit, fails: "MAX_RESERVATION_LEASE"},
	})
}

func TestTheShopMustWork(t *testing.T) {
	noShop := func(t *testing.T, cfg *gate.Config) { cfg.Shop = "unix:" + writeFile(t, "") }
	runAll(t, map[string]scenario{
		"one error":      {rule: at(`^/cart$`, after(2, once(answers(500, ""))))},
		"unreachable":    {gates: noShop, fails: "FAIL  shop"},
		"at one gate":    {secondGate: noShop, paths: []string{"/cart"}, warns: "each gate's --shop"},
		"broken":         {shop: answers(500, ""), fails: "status 500"},
		"loop":           {shop: redirectsToItself(), fails: "to itself"},
		"new session":    {shop: redirectsToItself("Set-Cookie: session=1"), warns: "staff get a redirect"},
		"unpublished":    {shop: answers(404, ""), warns: "staff get status 404"},
		"maintenance":    {shop: answers(503, ""), warns: "staff get status 503"},
		"wrong upstream": {rule: at(pages, answers(502, "")), fails: "cannot queue"},
		"proxy's loop":   {rule: at(pages, redirectsToItself()), fails: "to itself"},
		"bad check":      {rule: rewrites(`^/cart.*`, "/.gate/check"), fails: "X-Forwarded-Uri"},
	})
}

func TestARedirectToLoopbackFails(t *testing.T) {
	for target, want := range map[string]Status{
		"http://127.0.0.1:8345/cart": Fail,
		"http://localhost/cart":      Fail,
		"https://login.test/":        Warn,
		"/de/cart":                   Warn,
		"%":                          Warn,
	} {
		page := &url.URL{Scheme: "https", Host: "shop.test", Path: "/cart"}
		got := judgeShop(&response{url: page, status: 302, header: http.Header{"Location": {target}}}, 0)
		if got.status != want {
			t.Errorf("%s: got %v, want %s", target, got, want)
		}
	}
}

func TestNewcomersMustReturnToTheirPage(t *testing.T) {
	strips, notFound := rewrites(`^/shop/`, "/"), answers(404, "")
	subpath, anyPage := []string{"/shop/cart"}, answers(200, "Seats")
	runAll(t, map[string]scenario{
		"kept prefix":       {paths: subpath, rule: below(exchange.pass, notFound), shop: anyPage},
		"public rewrite":    {paths: subpath, rule: strips},
		"escapes":           {paths: []string{"/b%C3%BChne/a%2Fb+c%20d?x=1&y=%22"}, shop: anyPage},
		"escapes, presale":  {paths: []string{"/b%C3%BChne/a%2Fb+c%20d?x=1&y=%22"}, shop: anyPage, gates: asksForCodes},
		"stripped":          {paths: subpath, rule: below(strips, notFound), fails: `on to "/cart"`},
		"stripped, presale": {paths: subpath, rule: below(strips, notFound), gates: asksForCodes, fails: `on to "/cart"`},
		"stripped, a page":  {paths: subpath, rule: below(strips, anyPage), fails: `on to "/cart"`},
		"led back":          {paths: subpath, rule: below(strips, answers(301, "", "Location: /shop/cart")), warns: `on to "/cart"`},
		"added prefix":      {rule: rewrites(`^/(\w)`, "/shop/$1"), fails: `"/shop/shop/cart"`},
		"no query":          {paths: []string{"/cart?event=7"}, rule: rewrites(`^/cart\?.*`, "/cart"), warns: "without the page's query"},
		"other host":        {rule: edits("Location", "^/", "http://gate.internal/"), fails: "another host"},
	})
}

// A site's response never leads the check to another host.
func FuzzDestination(f *testing.F) {
	for _, to := range []string{"%2Fcart%3Fa%3D1", "%2F%2Fother.test", "a:@other.test", "*", "%"} {
		f.Add(to)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := &response{status: 302, header: http.Header{"Location": {"/.gate/enter?to=" + text}}}
		to := r.destination()
		if to == nil {
			return
		}
		next, err := url.Parse("https://shop.test" + to.RequestURI())
		if err == nil && next.Host != "shop.test" {
			t.Errorf("%q leads to %v", text, next)
		}
	})
}
