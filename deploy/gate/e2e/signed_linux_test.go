package e2e

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// wayAround is a layout of a site with the include, and a checkout that reaches its shop without passing the gate.
type wayAround struct {
	layout
	checkOut func(s *hostedSite, headers []string) gatetest.Response
}

func waysAround(t *testing.T) map[string]wayAround {
	errorPages := layout{inHTTP: "error_page 400 405 497 = @shop;"}
	ourLines := printed(t, proxyReference, "nginx", "ticketing-site.conf")
	toHost := func(s *hostedSite, headers []string) gatetest.Response {
		return direct.browser(s.t, "https://old.shop.test:"+s.port).Post("/buy", "seat=1", headers...)
	}
	return map[string]wayAround{
		"error_page 400": {errorPages, func(s *hostedSite, headers []string) gatetest.Response {
			withoutHost := []string{"POST /order HTTP/1.1", "Content-Length: 0"}
			return readResponse(s.t, s.sendRaw(slices.Concat(withoutHost, headers)...))
		}},
		"error_page 405": {errorPages, func(s *hostedSite, headers []string) gatetest.Response {
			return s.stranger(direct).Send(http.MethodTrace, "/order", headers...)
		}},
		"error_page 497": {errorPages, func(s *hostedSite, headers []string) gatetest.Response {
			return direct.browser(s.t, "http://shop.test:"+s.port).Post("/order", "seat=1", headers...)
		}},
		"our lines below a rewrite": {layout{inHTTP: `server {
			listen 127.0.0.1:443 ssl;
			server_name old.shop.test;
			rewrite ^/buy$ /index.php last;` + ourLines + `
			location / { SHOP } }`}, toHost},
		"a block without the include": {layout{inHTTP: `server {
			listen 127.0.0.1:443 ssl;
			server_name old.shop.test;
			location / { SHOP } }`}, toHost},
		"a local user": {layout{}, func(s *hostedSite, headers []string) gatetest.Response {
			likeTheGate := []string{"X-Real-IP: " + buyerAddress, "X-Forwarded-For: " + buyerAddress}
			local := s.stranger(route{from: "127.0.0.3", to: "127.0.0.2"})
			return local.Post("/order", "seat=1", slices.Concat(likeTheGate, headers)...)
		}},
	}
}

func TestAKeyClosesTheWaysAroundTheInclude(t *testing.T) {
	s := startHostedSite(t, hosting{"nginx", "fastcgi"}, layout{})
	buyer := s.admit()
	for name, way := range waysAround(t) {
		s.restartNginx(way.layout)
		t.Run(name, func(t *testing.T) {
			site := *s
			site.t = t
			pluginShop(s.dir).wantKeyCloses(t, func(headers ...string) gatetest.Response {
				return way.checkOut(&site, headers)
			})
		})
		gatetest.Equal(t, name+": a buyer", buyer.Post("/order", "seat=1").Body, "ordered")
	}
}

func TestForwardAuthTellsFastCGIAndUWSGITheSignature(t *testing.T) {
	for _, module := range []string{"fastcgi", "uwsgi"} {
		t.Run(module, func(t *testing.T) {
			t.Parallel()
			line := regexp.MustCompile(module + `_param HTTP_TICKETING_SIGNATURE .*;`).FindString(readFile(t, "../nginx.conf"))
			toShop := hosting{module: module}.startShop(t, t.TempDir())
			s := startEmptySale(t, forwardAuthFronts["nginx"].edited("proxy_pass http://127.0.0.1:8345;", line+toShop))
			got := s.stranger(t).Post("/webhook", "paid=1", "Ticketing-Signature: 1 2")
			var seen struct{ Signature string }
			check(t, json.Unmarshal([]byte(got.Body), &seen))
			if seen.Signature == "" || anySignature.FindString(seen.Signature) != seen.Signature {
				t.Errorf("the shop got the signature %q", seen.Signature)
			}
		})
	}
}
