package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// panelEdge is a CDN that the panel's settings trust.
var panelEdge = route{from: "127.0.0.60", to: "127.0.0.1"}

// tellAddresses responds with nginx's address of the client, and with the header that an application may read instead.
const tellAddresses = `location = /open/addresses { return 200 "$remote_addr $http_cf_connecting_ip"; }`

// onEveryNginx is for tests to which the way to the shop makes no difference.
func onEveryNginx(t *testing.T, test func(*testing.T, hosting)) {
	slow.Test(t)
	t.Parallel()
	for _, nginx := range []string{"nginx", "newer-nginx"} {
		t.Run(nginx, func(t *testing.T) {
			t.Parallel()
			test(t, hosting{nginx, "fastcgi"})
		})
	}
}

func (s *hostedSite) wantAddresses(r route, want string, headers ...string) {
	s.t.Helper()
	got := s.stranger(r).Send(http.MethodGet, "/open/addresses", headers...)
	gatetest.Equal(s.t, "the addresses for "+strings.Join(headers, "; "), got.Body, want)
}

func TestIncludeUnderAPanel(t *testing.T) {
	const buyer = "2001:db8::7"
	panel := "set_real_ip_from " + panelEdge.from + "; real_ip_header CF-Connecting-IP;"
	onEveryNginx(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{})
		for _, l := range []layout{
			{inHTTP: panel},
			{inHTTP: panel + "real_ip_recursive on;" + readFile(t, "../include/ticketing-reserved.conf")},
			{inServer: panel + "set_real_ip_from 127.0.0.3;"},
		} {
			l.inHTTP = strings.ReplaceAll(l.inHTTP, "127.0.0.1:8082", "127.0.0.1:8080")
			l.inServer += tellAddresses
			s.restartNginx(l)
			s.restartGate("--shop-local")
			gatetest.Equal(t, "a webhook as the first request", s.seen(s.stranger(direct).Post("/open/", "paid=1")).Address, buyerAddress)
			s.admit()
			s.wantStranger(s.stranger(panelEdge), buyer, "Cf-Connecting-Ip: "+buyer, "X-Real-IP: "+forgedAddress)

			for _, claim := range []string{forgedAddress, "127.0.0.3", "", "nonsense", forgedAddress + ", " + panelEdge.from} {
				s.wantAddresses(direct, buyerAddress+" "+buyerAddress, "Cf-Connecting-Ip: "+claim)
			}
			s.wantStranger(s.stranger(direct), buyerAddress, claiming(forgedAddress)...)
			s.wantStranger(s.stranger(panelEdge), buyer, "Cf-Connecting-Ip: "+buyer)
		}

		s.restartGate("--shop-local")
		s.shielded(func() {
			got := s.stranger(direct).Post("/open/", "paid=1", claiming(forgedAddress)...)
			gatetest.Equal(t, "a body that the gate cannot repeat", got.Status, http.StatusInternalServerError)
		})
		gatetest.Equal(t, "the next one", s.seen(s.stranger(direct).Post("/open/", "paid=1", claiming(forgedAddress)...)).Address, buyerAddress)
	})
}

func TestIncludeWithTheHeadersOfOtherCDNs(t *testing.T) {
	onEveryNginx(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{})
		for _, name := range []string{"True-Client-IP", "Fastly-Client-IP", "X-Azure-ClientIP"} {
			s.restartNginx(layout{inHTTP: "real_ip_header " + name + ";", inServer: tellAddresses})
			s.wantAddresses(direct, buyerAddress+" "+buyerAddress, name+": "+forgedAddress)
			s.wantAddresses(direct, buyerAddress+" "+buyerAddress)
		}
	})
}

func TestIncludeKeepsACDNsHeaderThatOnlyTheShopReads(t *testing.T) {
	onEveryNginx(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{})
		s.restartNginx(layout{inServer: "set_real_ip_from 192.0.2.1;"})
		s.wantMisaddressed(direct, "set_real_ip_from 127.0.0.3;")

		s.restartNginx(layout{inHTTP: "underscores_in_headers on;", inServer: tellAddresses + "location = /open/broken { return 500; }"})
		s.stranger(direct).Send(http.MethodGet, "/open/broken", "Ticketing-Misaddressed: true")
		s.stranger(direct).Post("/open/", "paid=1", "X_Real_IP: "+forgedAddress)
		s.wantAddresses(panelEdge, panelEdge.from+" 203.0.113.7", "Cf-Connecting-Ip: 203.0.113.7")
	})
}

func TestIncludeAddsNoCDNsHeaderThatNginxIgnores(t *testing.T) {
	onEveryNginx(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{inServer: tellAddresses})
		s.wantAddresses(direct, buyerAddress+" ")
		gatetest.Equal(t, "a POST", s.stranger(direct).Post("/open/addresses", "paid=1").Body, buyerAddress+" ")
	})
}

func TestIncludeServesAChallengeFromTheBlockWithTLS(t *testing.T) {
	const uri = "/open/challenge"
	const challenge = "location = " + uri + " { return 200 proof; }"
	onEveryNginx(t, func(t *testing.T, h hosting) {
		l := layout{
			inHTTP:   "server { include snippets/ticketing-site.conf; listen 127.0.0.9:PLAIN; server_name shop.test;" + challenge + "}",
			inServer: challenge,
		}
		s := startHostedSite(t, h, l)
		s.admit()
		plain := route{from: buyerAddress, to: "127.0.0.9"}.browser(t, "http://shop.test:"+s.plain)
		secure := direct.browser(t, "https://shop.test:"+s.port)
		gatetest.Equal(t, "the redirect", plain.Send(http.MethodGet, uri).Header.Get("Location"), secure.URL+uri)
		gatetest.Equal(t, "the proof", secure.Send(http.MethodGet, uri).Body, "proof")
	})
}
