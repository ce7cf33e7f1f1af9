package gate

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"testing"
)

func TestADeclinedPaymentKeepsTheVisit(t *testing.T) {
	s := newSite(t, 100)
	s.shopURL = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.FormValue("order"))
		switch {
		case err != nil:
			s.shop.ServeHTTP(w, r)
		case status == 0:
			panic(http.ErrAbortHandler)
		default:
			w.Header().Set("Location", r.FormValue("to"))
			w.WriteHeader(status)
		}
	}))
	g := s.gate(func(c *Config) { c.CookieDomain = "example.com" })
	inside := 0
	for _, c := range []struct {
		status   int
		location string
		keeps    bool
	}{
		{200, "", false}, {201, "/checkout", false}, {304, "", false},
		{402, "", true}, {404, "", true}, {503, "", true}, {0, "", true},
		{302, "/checkout", true}, {303, "checkout?declined", true}, {307, g.url + "/checkout", true}, {302, g.url, true},
		{302, "https://Pay.example.com/checkout", true},
		{302, "/thanks?order=paid", false}, {302, "?order=paid", false}, {302, "/static/receipt.html", false},
		{302, "https://other.example/checkout", false},
	} {
		t.Log(c)
		g.admitted().Send("GET", fmt.Sprintf("/thanks?order=%d&to=%s", c.status, url.QueryEscape(c.location)), navigate)
		if c.keeps {
			inside++
		}
		s.wantRoom(inside, 0)
	}
}

func TestForwardAuthEndsAVisitAtTheRequest(t *testing.T) {
	s := newSite(t, 1)
	b := s.gate().admitted()
	want(t, b.Send("GET", checkRoute, "X-Forwarded-Method: GET", "X-Forwarded-Uri: /thanks?order=1"), 200)
	s.wantRoom(0, 0)
}
