package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// nginxSiteMark is a line of each server block, after which a site's directives can stand.
const nginxSiteMark = "proxy_http_version 1.1;"

var nginxFronts = map[string]front{
	"forward-auth": forwardAuthFronts["nginx"],
	"in front":     nginxInFront,
	"reserved":     reservedFronts["reserved nginx"],
}

// inNginxSite adds a cache zone, and directives in the http block and in the server block.
func inNginxSite(f front, inHTTP, inServer string) front {
	const zone, upstream = "proxy_cache_path cache keys_zone=assets:1m;", "upstream ticketing_gates"
	return f.edited(upstream, zone+inHTTP+upstream, nginxSiteMark, nginxSiteMark+inServer)
}

// Each of these would break the room if our locations inherited it. The limits apply only to the
// gate's routes, so that the test can use the shop.
const (
	nginxLimitZones = `
		map $uri $limited { ~^/\.gate/ all; }
		limit_req_zone $limited zone=requests:1m rate=1r/m;
		limit_conn_zone $limited zone=connections:1m;`
	nginxSiteSettings = `
		proxy_cache assets;
		proxy_cache_key $scheme$host$request_uri;
		proxy_cache_valid any 5m;
		proxy_ignore_headers Cache-Control Set-Cookie;
		proxy_hide_header Set-Cookie;
		proxy_hide_header Cache-Control;
		expires 1h;
		satisfy any;
		allow all;
		proxy_intercept_errors on;
		error_page 401 429 500 /sorry;
		proxy_next_upstream error timeout http_429 non_idempotent;
		keepalive_timeout 0;
		limit_req zone=requests;
		limit_conn connections 1;`
	nginxSiteRoutes = `
		add_header Strict-Transport-Security max-age=60 always;
		rewrite /\.[a-z] /sorry last;
		location ~ /\. { deny all; }
		location = /sorry { auth_request off; return 200 sorry; }`
)

func TestNginxKeepsTheRoomInASitesConfiguration(t *testing.T) {
	for name, f := range nginxFronts {
		for block, site := range map[string]front{
			"http":   inNginxSite(f, nginxLimitZones+nginxSiteSettings, nginxSiteRoutes),
			"server": inNginxSite(f, nginxLimitZones, nginxSiteSettings+nginxSiteRoutes),
		} {
			t.Run(name+"/"+block, func(t *testing.T) {
				t.Parallel()
				s := startStalledSale(t, site, "--staff", writeStaff(t))
				s.checkStrangerAfterStaff(t)
				s.checkRefusedForm(t)
				s.checkSiteHeaders(t)
				s.checkTicketIsNotStored(t)
				s.hold(t, 2, heldLongPoll)
				s.release(t)
				if !s.connect(t).poll(t) {
					t.Error("nginx closes a waiting buyer's connection")
				}
				s.inside.Send(http.MethodPost, "/order", "Test-Relay: drop")
				gatetest.Equal(t, "orders after a lost response", len(s.standIn.Orders()), 1)

				for _, relay := range s.relays {
					relay.Close()
				}
				s.shielded(t, func() { s.checkOutage(t) })
				s.checkSiteHeaders(t)
			})
		}
	}
}

func (s *sale) checkSiteHeaders(t *testing.T) {
	for _, got := range []gatetest.Response{s.inside.Visit("/"), s.waiting.Visit("/"), s.waiting.Visit("/.gate/texts")} {
		if len(got.Header.Values("Strict-Transport-Security")) != 1 {
			t.Errorf("a response lacks the site's header: %d %v", got.Status, got.Header)
		}
	}
}

func (s *sale) checkTicketIsNotStored(t *testing.T) {
	for _, uri := range []string{"/", "/.gate/wait?to=/"} {
		got := s.call(t, http.MethodGet, uri, "Sec-Fetch-Mode: navigate")
		if len(got.Header.Values("Set-Cookie")) != 1 || got.Header.Get("Cache-Control") != "private, no-store" {
			t.Errorf("a newcomer at %s: %v", uri, got.Header)
		}
	}
}

func TestForwardAuthCoversASitesLocations(t *testing.T) {
	t.Parallel()
	s := startSale(t, inNginxSite(forwardAuthFronts["nginx"], "", `
		error_page 502 =200 /sorry;
		location = /sorry { return 200 sorry; }
		location ~ \.php$ { proxy_pass http://127.0.0.1:8345; }
		location /broken { proxy_pass http://unix:missing.sock; }
		location /office { auth_basic office; auth_basic_user_file /dev/null; }`))

	if got := s.inside.Visit("/index.php"); !shows(got, "Shop") || !forbidsCaching(got, "no-cache") {
		t.Errorf("an admitted buyer: %+v", got)
	}
	gatetest.Equal(t, "the site's error page", s.inside.Visit("/broken").Body, "sorry")
	got := s.inside.Visit("/office")
	if got.Status != http.StatusUnauthorized || !strings.Contains(got.Header.Get("WWW-Authenticate"), "office") {
		t.Errorf("a page with a password: %+v", got)
	}
	s.shielded(t, func() {
		gatetest.Equal(t, "a waiting buyer", s.waiting.Visit("/index.php").Status, http.StatusTooManyRequests)
		s.killGate(0)
		s.killGate(1)
		s.checkOutage(t) // the error page's 200 must not answer the check
	})
}
