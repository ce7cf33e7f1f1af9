package gate

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoRouteTakesAnAlteredTicket(t *testing.T) {
	const origin = "https://www.shop.example"
	s := newSite(t, 1)
	g := s.gate(func(c *Config) { c.Storefronts = []string{origin} })
	_, valid, _ := strings.Cut(g.admitted().Cookie, "=")
	s.pause() // so that nobody passes as a guest

	send := func(method, uri, body string, headers ...string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(method, uri, strings.NewReader(body))
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		return w
	}
	for way, admits := range map[string]func(value string) bool{
		"cookie": func(value string) bool {
			return send("POST", "/echo", "", "Cookie", ticket.CookieName+"="+value).Code == http.StatusOK
		},
		"header": func(value string) bool {
			return send("POST", "/echo", "", ticketHeader, value).Code == http.StatusOK
		},
		"forward-auth": func(value string) bool {
			check := send("GET", checkRoute, "", ticketHeader, value, "X-Forwarded-Method", "POST", "X-Forwarded-Uri", "/order")
			return check.Code == http.StatusOK
		},
		"poll": func(value string) bool {
			return send("POST", pollRoute, "", ticketHeader, value).Code == http.StatusOK
		},
		"handover": func(value string) bool {
			form := url.Values{"ticket": {value}}.Encode()
			return send("POST", enterRoute, form, "Origin", origin).Header().Get("Set-Cookie") != ""
		},
	} {
		equal(t, way+" with the ticket itself", admits(valid), true)
		for _, forged := range seeds.Altered(valid) {
			equal(t, way+" with "+forged, admits(forged), false)
		}
	}
}
