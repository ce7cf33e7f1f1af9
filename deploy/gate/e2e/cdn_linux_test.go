package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// edgeAddress is the CDN's. Only Linux has it without setup.
const edgeAddress = "127.0.0.2"

// behindCDN applies the lines of docs/CDN.md.
func behindCDN(t *testing.T, f front) front {
	const ranges = "198.51.100.0/24"
	place := map[string]struct{ language, after, indent string }{
		"nginx":   {"nginx", nginxSiteMark, ""},
		"haproxy": {"haproxy", "docs/CDN.md here.", ""},
		"caddy":   {"caddyfile", "admin off", ""},
		"traefik": {"yaml", "address: 127.0.0.1:8000", "    "},
	}[f.program]
	lines := "\n" + printed(t, "CDN.md", place.language, ranges)
	lines = strings.NewReplacer(ranges, edgeAddress+"/32", "\n", "\n"+place.indent).Replace(lines)
	return f.edited(place.after, place.after+lines)
}

// startEdge runs nginx as a CDN that has ended TLS. The header Test-Address is a buyer's address.
func startEdge(t *testing.T, origin string) (url string) {
	address := freeAddress(t)
	edge := runNginx(t, lookPath(t, "nginx"), fmt.Sprintf(`server {
		listen %s;
		set_real_ip_from 127.0.0.1;
		real_ip_header Test-Address;
		location / {
			proxy_bind %s;
			proxy_set_header Host shop.test;
			proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
			proxy_set_header X-Forwarded-Proto https;
			proxy_pass http://%s;
		}
	}`, address, edgeAddress, origin))
	awaitGate(t, edge, address)
	return "http://" + address
}

func TestBuyersKeepTheirAddressesBehindACDN(t *testing.T) {
	for name, f := range advisedFronts() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSale(t, behindCDN(t, f), "--places-per-address", "2", "--trusted-proxies", edgeAddress)
			edge := startEdge(t, s.front)
			s.checkPlacesBehindCDN(t, edge)
			s.checkHeadersBehindCDN(t, edge)

			around := s.call(t, http.MethodGet, "/", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https")
			// The include passes that claim on, because the site may have relied on it before.
			if cookie := around.Header.Get("Set-Cookie"); cookie == "" || strings.Contains(cookie, "Secure") != f.includes {
				t.Errorf("a buyer who goes around the CDN, and claims HTTPS: %v", around.Header)
			}
		})
	}
}

func (s *sale) checkPlacesBehindCDN(t *testing.T, edge string) {
	const buyers, placesAtTwoGates = 8, 4
	countPlaces := func(url, numbered string, headers ...string) (places int) {
		for i := range buyers {
			b := gatetest.Browser{T: t, URL: url}
			var state string
			await(t, "the server's response", func() bool {
				state = b.Navigate(http.MethodGet, "/", append(headers, fmt.Sprint(numbered, i+1))...).Place().State
				return state != "outage"
			})
			if state == "waiting" {
				places++
			}
		}
		return places
	}
	if got := countPlaces(edge, "Test-Address: 203.0.113."); got != buyers {
		t.Errorf("%d buyers with their own addresses got %d places", buyers, got)
	}
	for _, url := range []string{edge, s.waiting.URL} {
		if got := countPlaces(url, "X-Forwarded-For: 192.0.2.", "Test-Address: 203.0.113.99"); got > placesAtTwoGates {
			t.Errorf("one buyer who claims many addresses got %d places at %s", got, url)
		}
	}
}

func (s *sale) checkHeadersBehindCDN(t *testing.T, edge string) {
	const address, claimed = "203.0.113.50", "192.0.2.1"
	headers := []string{
		"Test-Address: " + address, "Sec-Fetch-Mode: navigate",
		"X-Forwarded-Uri: /static/shop.css", "X-Forwarded-Method: GET",
		"X-Forwarded-Host: " + claimed, "X-Real-Ip: " + claimed, "Forwarded: for=" + claimed,
	}
	s.shielded(t, func() {
		for _, uri := range []string{"/", "/.gate/unsent"} {
			newcomer := gatetest.Browser{T: t, URL: edge}
			if got := newcomer.Send(http.MethodGet, uri, headers...); !strings.Contains(got.Header.Get("Set-Cookie"), "; Secure") {
				t.Errorf("a newcomer at %s: %+v", uri, got)
			}
		}
	})
	inside := gatetest.Browser{T: t, URL: edge, Cookie: s.inside.Cookie}
	var seen gatetest.Request
	check(t, json.Unmarshal([]byte(inside.Send(http.MethodGet, "/echo", headers...).Body), &seen))
	isTrue := strings.HasPrefix(seen.Header.Get("X-Forwarded-For"), address) && seen.Header.Get("X-Forwarded-Proto") == "https"
	if !isTrue || seen.Host != "shop.test" || strings.Contains(fmt.Sprint(seen.Header), claimed) {
		t.Errorf("the shop got %+v", seen)
	}
	if s.proxy.program != "traefik" { // from-cdn removes the header
		gatetest.Equal(t, "X-Real-Ip", seen.Header.Get("X-Real-Ip"), address)
	}
}
