package gate

import (
	"bufio"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestALinkWithDoubledSlashesLeadsToTheWaitingPage(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	g := v.gate()
	for _, link := range []string{"//club/rock/", "///club//rock/", "/club/%5Crock/"} {
		want(t, g.browser().Send("GET", link+"?from=//mail", navigate), 302, "Location: /club/rock/?from=//mail\r\n")
		g.visitor(link, 429, "Rock night")
		want(t, g.browser().Send("POST", link, navigate), 400)
	}
	v.wantShopUntouched()

	asked := v.gate(func(c *Config) { c.Shop = "" }).browser()
	headers := []string{navigate, "X-Forwarded-Method: GET", "X-Forwarded-Uri: //club/rock/"}
	want(t, asked.Send("GET", checkRoute, headers...), 302, "Location: /club/rock/\r\n")
	want(t, asked.Send("GET", checkRoute+"?nginx", headers...), 401)
	want(t, asked.Send("GET", refuseRoute, headers...), 302, "Location: /club/rock/\r\n")
}

func TestACorrectedLinkStaysOnThisHost(t *testing.T) {
	g := newVenue(t, rockRow, jazzRow).gate()
	get := func(target string) *httptest.ResponseRecorder {
		text := "GET " + target + " HTTP/1.1\r\nHost: shop.test\r\n" + navigate + "\r\n\r\n"
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		must(t, err)
		response := httptest.NewRecorder()
		q := request{entrance: g.season.base, w: response, r: r, method: r.Method, url: r.URL}
		rejectAmbiguous(q, errTunnel)
		return response
	}
	parts := []string{"/", "/", `\`, "%5C", "%5c", "%2F", "%09", "%0A", ".", "..", "%2e", "@", ":", ";", "other.test", "club/rock"}
	random, redirects := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		link := "/"
		for range 1 + random.IntN(7) {
			link += parts[random.IntN(len(parts))]
		}
		location := get(link).Header().Get("Location")
		if location == "" {
			continue
		}
		redirects++
		if !strings.HasPrefix(location, "/") || strings.Contains(location, "//") || strings.ContainsAny(location, "\\\t\n") {
			t.Fatalf("%s leads to %s", link, location)
		}
		equal(t, "a second redirect after "+link, get(location).Header().Get("Location"), "")
	}
	equal(t, "many links were corrected", redirects > 1000, true)
}
