package gate

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

const (
	ownHost    = "tickets.shop.example"
	storefront = "https://www.shop.example"
)

// incoming returns a request for ownHost from a public address. Its headers have the form "Name: value".
func incoming(method, uri, body string, headers ...string) *http.Request {
	r := httptest.NewRequest(method, uri, strings.NewReader(body))
	r.Host = ownHost
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// respond serves r without a socket, so that it can have any address and any header.
func (g *testGate) respond(r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	return w
}

func (g *testGate) requestFor(r *http.Request) *request {
	return g.room.newRequest(httptest.NewRecorder(), r, Enforce)
}

func TestNoSimilarOriginPassesForAStorefront(t *testing.T) {
	origins := []string{storefront, "http://app.example:8080"}
	s := newSite(t, 1)
	g := s.gate(func(c *Config) { c.Storefronts = origins })
	buyer := g.admitted()
	_, value, _ := strings.Cut(buyer.Cookie, "=")
	s.pause() // so that nobody passes as a guest

	for right, has := range map[string]func(origin string) bool{
		"reading a ticket": func(origin string) bool {
			return g.respond(incoming("POST", pollRoute+"?ticket", "", origin, "Cookie: "+buyer.Cookie)).Header().Get(ticketHeader) != ""
		},
		"reading a poll": func(origin string) bool {
			return g.respond(incoming("POST", pollRoute, "", origin)).Header().Get("Access-Control-Allow-Credentials") != ""
		},
		"reading a peek": func(origin string) bool {
			return g.respond(incoming("GET", peekRoute, "", origin)).Header().Get("Access-Control-Allow-Credentials") != ""
		},
		"reading a refusal": func(origin string) bool {
			return g.respond(incoming("POST", "/order", "", origin)).Header().Get("Access-Control-Allow-Credentials") != ""
		},
		"a preflight": func(origin string) bool {
			return g.respond(incoming("OPTIONS", "/order", "", origin, "Access-Control-Request-Method: PUT")).Code == http.StatusNoContent
		},
		"a handover": func(origin string) bool {
			return g.respond(incoming("POST", enterRoute, "ticket="+value, origin)).Header().Get("Set-Cookie") != ""
		},
		"sending a code": func(origin string) bool {
			return g.respond(incoming("POST", codeRoute, "code=x", origin, "Sec-Fetch-Site: same-site")).Code != http.StatusForbidden
		},
	} {
		for _, valid := range origins {
			seeds.Only(t, right, valid, func(origin string) bool { return has("Origin: " + origin) })
		}
	}
}

func TestAStorefrontLosesOnlyTheDefaultPortOfItsScheme(t *testing.T) {
	for text, want := range map[string]string{
		"https://a.example:443": "https://a.example", "http://a.example:80": "http://a.example",
		"https://a.example:80": "", "http://a.example:443": "", "https://a.example:8443": "", "http://a.example:8080": "",
		"https://a.example:4430": "", "http://192.0.2.80": "", "app://a.example:443": "",
	} {
		if want == "" {
			want = text
		}
		got, err := parseStorefronts([]string{text})
		if err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got %q, %v", text, got, err)
		}
	}
}

func TestAPreflightHasNoCredentialsAndNoBody(t *testing.T) {
	g := newSite(t, 0).gate(func(c *Config) { c.Storefronts = []string{storefront} })
	isPreflight := func(method, body string, headers ...string) bool {
		return g.requestFor(incoming(method, "/order", body, append(headers, "Origin: "+storefront)...)).isStorefrontPreflight()
	}
	const asks = "Access-Control-Request-Method: PUT"
	equal(t, "a preflight", isPreflight("OPTIONS", "", asks), true)
	equal(t, "a GET", isPreflight("GET", "", asks), false)
	equal(t, "no method", isPreflight("OPTIONS", ""), false)
	equal(t, "a body", isPreflight("OPTIONS", "x", asks), false)
	equal(t, "a cookie", isPreflight("OPTIONS", "", asks, "Cookie: a=b"), false)
	equal(t, "a password", isPreflight("OPTIONS", "", asks, "Authorization: x"), false)
}

// Cookies ignore ports, so the gate does too.
func TestNoSimilarHostPassesForTheSite(t *testing.T) {
	g := newSite(t, 0).gate()
	form := func(headers ...string) *http.Request {
		return incoming("POST", codeRoute, "code=x", append(headers, "Accept: text/html")...)
	}
	for right, has := range map[string]func(origin string) bool{
		"sending a code": func(origin string) bool { return g.respond(form(origin)).Code != http.StatusForbidden },
		"a new ticket":   func(origin string) bool { return !g.requestFor(form(origin)).withholdsTicket() },
	} {
		seeds.OnlyInAnyCase(t, right, ownHost, func(host string) bool { return has("Origin: https://" + host) },
			ownHost+":1", ownHost+"/", ownHost+"/x", ownHost+"/x/", ownHost+"#")
		for _, origin := range []string{"null", "https://" + ownHost + "@other.example", "https://other.example/" + ownHost, "%"} {
			equal(t, right+" from "+origin, has("Origin: "+origin), false)
		}
	}

	for _, valid := range []string{"same-origin", "none"} {
		seeds.Only(t, "the site of a code", valid, func(site string) bool {
			return g.respond(form("Sec-Fetch-Site: "+site, "Origin: https://"+ownHost)).Code != http.StatusForbidden
		}, "")
	}
}

func TestAFormLeadsBackOnlyToAPageOfTheExactHost(t *testing.T) {
	g := newSite(t, 0).gate()
	for _, valid := range []string{ownHost, "public.example"} {
		seeds.Only(t, "the referrer", valid, func(host string) bool {
			r := incoming("POST", "/order", "", "Referer: https://"+host+"/cart", "X-Forwarded-Host: public.example")
			return g.requestFor(r).referringPage() == "/cart"
		})
	}
}

func TestNoSimilarHostLeadsBackInside(t *testing.T) {
	g := newSite(t, 0).gate(func(c *Config) { c.CookieDomain, c.ShopHost = "venue.example", "inner.example:8443" })
	q := g.requestFor(incoming("GET", "/thanks", ""))
	isOwn := func(host string) bool { return q.isOwnHost(&url.URL{Host: host}) }
	seeds.OnlyInAnyCase(t, "the request's host", ownHost, isOwn, "", ownHost+":1")
	seeds.OnlyInAnyCase(t, "the shop's host", "inner.example", isOwn, "", "inner.example:1")
	seeds.OnlyInAnyCase(t, "the cookie's domain", "venue.example", isOwn, "", "venue.example:1", ".venue.example", "x.venue.example")
}

// A browser that follows a redirect sends the ticket's header to its target.
func TestAStorefrontsBrowserFollowsRedirectsOnlyToTheExactOrigin(t *testing.T) {
	const origin = "https://" + ownHost
	g := newSite(t, 0).gate(func(c *Config) { c.Storefronts = []string{storefront} })
	follows := func(location string) bool {
		x := &exchange{request: g.requestFor(incoming("GET", "/", "", "Origin: "+storefront, originHeader+": "+origin))}
		response := &http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {location}}}
		x.leaveRedirectToScript(response)
		return response.Header.Get("Location") != ""
	}
	seeds.Agree(t, "the target", origin, func(target string) bool { return follows(target + "/page") }, func(target string) bool {
		isPath := strings.HasPrefix(target+"/page", "/") && !strings.HasPrefix(target+"/page", "//")
		return isPath || strings.HasPrefix(target+"/", origin+"/")
	})
	for _, location := range []string{"//other.example/", `/\other.example/`, "/\t/other.example/"} {
		equal(t, location, follows(location), false)
	}
}

func TestNoDestinationLeadsToAnotherSite(t *testing.T) {
	pieces := []string{"", "/", `\`, "\t", "\n", " ", "https:", "."}
	for _, first := range pieces {
		for _, second := range pieces {
			for _, third := range pieces {
				got := localURI(first + second + third + "other.example")
				isLocal := strings.HasPrefix(got, "/") && !strings.HasPrefix(got, "//") && !strings.HasPrefix(got, `/\`)
				if !isLocal || strings.ContainsAny(got, "\t\n") {
					t.Errorf("%q becomes %q", first+second+third, got)
				}
			}
		}
	}
}
