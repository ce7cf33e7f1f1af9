package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// claiming returns the headers of a client that poses as staff at an address.
func claiming(address string) []string {
	return []string{
		"X-Real-IP: " + address, "X-Forwarded-For: " + address, "Cf-Connecting-Ip: " + address, "Unknown-Client: " + address,
		"Ticketing-Entry: staff", "Ticketing_Entry: staff",
	}
}

// wantStranger checks that a client cannot order, and that an open path shows who it is.
func (s *hostedSite) wantStranger(b *gatetest.Browser, address string, headers ...string) {
	s.t.Helper()
	s.shielded(func() {
		gatetest.Equal(s.t, "an order from "+address, b.Post("/index.php", "seat=1", headers...).Status, http.StatusTooManyRequests)
	})
	seen := s.seen(b.Post("/open/", "seat=1", headers...))
	gatetest.Equal(s.t, "the address", seen.Address, address)
	gatetest.Equal(s.t, "the entry", seen.Entry, "open")
}

func (s *hostedSite) wantMisaddressed(r route, advice string) {
	s.t.Helper()
	s.shielded(func() {
		got := s.stranger(r).Send(http.MethodGet, "/open/", claiming(forgedAddress)...)
		if got.Status != http.StatusInternalServerError || !strings.Contains(got.Body, advice) {
			s.t.Errorf("got %d %q, want a 500 with %q", got.Status, got.Body, advice)
		}
	})
}

func TestIncludeLetsOnlyTheGateBack(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{inHTTP: "underscores_in_headers on;"})
		s.admit()
		for _, r := range []route{
			direct,
			{from: "::1", to: "::1"},
			{from: "127.0.0.1", to: "127.0.0.1"}, // a tunnel on this host
			{from: "127.0.0.1", to: "127.0.0.2"},
			{from: "127.0.0.2", to: "127.0.0.2"},
		} {
			for _, host := range []string{"shop.test", "other.test", "127.0.0.2", "[::1]"} {
				s.wantStranger(r.browser(t, "https://"+host+":"+s.port), r.from, claiming("127.0.0.3")...)
			}
		}

		plain := direct.browser(t, "http://shop.test:"+s.plain)
		s.shielded(func() {
			gatetest.Equal(t, "without TLS", plain.Post("/open/?a=b", "seat=1").Header.Get("Location"), "https://shop.test:"+s.port+"/open/?a=b")
		})
		s.wantStranger(plain, buyerAddress, append(claiming(forgedAddress), "X-Forwarded-Proto: https")...)
	})
}

func TestIncludeWithAPlainBlockAndAnInternalPort(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	s := startHostedSite(t, hosting{"nginx", "fastcgi"}, layout{
		inHTTP:   "server { include snippets/ticketing-site.conf; listen 127.0.0.1:PLAIN; server_name plain.test; location / { SHOP } }",
		inServer: "port_in_redirect off; rewrite ^/open/old /new permanent;",
	})
	gatetest.Equal(t, "nginx's redirect", s.stranger(direct).Send(http.MethodGet, "/open/old").Header.Get("Location"), "https://shop.test/new")

	conn, err := direct.dial(t.Context(), "tcp", ":"+s.plain)
	check(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "POST /order HTTP/1.1\r\nHost: plain.test\r\n\r\n")
	check(t, err)
	gatetest.Equal(t, "the gate's redirect", readResponse(t, conn).Header.Get("Location"), "https://plain.test/order")
}

func TestIncludePrecedesTheSitesRules(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{
			inHTTP: "server { listen 127.0.0.2:443 ssl; server_name office.test; return 200 office; }",
			inServer: `
				error_page 403 404 413 418 429 = @shop;
				error_page 400 405 494 497 501 = /index.php;
				if ($arg_teapot) { return 418; }
				rewrite ^/open/strip(/.*) $1 last;
				rewrite ^/buy /index.php last;
				location /.gate/own { SHOP }`,
		})
		s.admit()
		s.shielded(func() {
			for _, target := range []string{
				"/buy", "/?teapot=1", "/.gate", "/.gate/", "/.gate.php", "/.gate/own", "/.gate/index.php", "/.gate/x/index.php",
				"/.gate/../index.php", "/.gate/%2e%2e/index.php", "/.gate%2f../index.php", "//.gate/poll", "/%2egate/poll",
				"/index.php/../.gate/poll", "/open/../index.php", "/open/%2e%2e/index.php", "/../index.php", "/%00",
				"/.gate-shop", "/.gate-own", "/.gate-site", "/.gate-misaddressed", "/open/strip/.gate-shop", "/open/strip/.gate-own",
				"https://shop.test/index.php", "https://shop.test?a",
			} {
				for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodTrace} {
					got := readResponse(t, s.sendRaw(method+" "+target+" HTTP/1.1", "Host: shop.test"))
					if got.Status < http.StatusBadRequest || got.Status == http.StatusLoopDetected {
						t.Errorf("%s %s: %d", method, target, got.Status)
					}
				}
			}
			readResponse(t, s.sendRaw("POST /.gate/poll HTTP/1.1", "Host: shop.test", "Content-Length: 9999999"))
			readResponse(t, s.sendRaw("POST /order HTTP/1.1", "Host: shop.test", "Content-Length: x"))
			readResponse(t, s.sendRaw("POST /order HTTP/1.1", "Host: shop.test", "Transfer-Encoding: x"))
			direct.browser(t, "http://shop.test:"+s.port).Post("/order", "seat=1")
		})
		s.seen(readResponse(t, s.sendRaw("GET https://shop.test/open/ HTTP/1.1", "Host: office.test")))
	})
}

func TestIncludeReturnsToTheSameBlock(t *testing.T) {
	// This block is the first at 127.0.0.2, and so gets the unknown names there.
	const private = `server {
		listen 127.0.0.2:443 ssl;
		include snippets/ticketing-site.conf;
		listen 127.0.0.9:443 ssl;
		server_name second.example.com;
		location / { SHOP }
	}`
	onEveryHosting(t, func(t *testing.T, h hosting) {
		address := freeAddress(t)
		choice := strings.Replace(printed(t, proxyReference, "nginx", "ticketing_second"), "127.0.0.1:8081", address, 1)
		s := startHostedSite(t, h, layout{inHTTP: choice + private})
		runGate(t, nil, []string{"--off", "--listen", address, "--shop", "https://127.0.0.2:" + s.port, "--shop-local"})
		order := func(r route, host string) gatetest.Response {
			return r.browser(t, "https://"+host+":"+s.port).Post("/open/", "seat=1",
				"Ticketing-Server: name=second.example.com", "Connection: Ticketing-Server")
		}

		inside := route{from: buyerAddress, to: "127.0.0.9"}
		gatetest.Equal(t, "the first gate's entry", s.seen(order(direct, "www.shop.test")).Entry, "open")
		gatetest.Equal(t, "the second gate's entry", s.seen(order(inside, "second.example.com")).Entry, "off")
		s.shielded(func() {
			for host, r := range map[string]route{"second.example.com": direct, "unknown.test": direct, "shop.test": inside} {
				gatetest.Equal(t, host+" at "+r.to, order(r, host).Status, http.StatusMisdirectedRequest)
			}
		})
	})
}

func TestIncludeKeepsTransfersFromBlockingTheQueue(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		reserved := strings.ReplaceAll(readFile(t, "../include/ticketing-reserved.conf"), "max_conns=1280", "max_conns=1")
		s := startHostedSite(t, h, layout{inHTTP: reserved})
		for _, uri := range []string{"/open/first?hold", "/open/backup?hold"} {
			s.sendRaw("GET "+uri+" HTTP/1.1", "Host: shop.test")
			await(t, uri, func() bool { return strings.Contains(s.journal(), uri) })
		}
		for uri, status := range map[string]int{
			"/open/third": http.StatusServiceUnavailable, "/.gate/health": http.StatusOK, "/.gate/gate.js": http.StatusOK,
		} {
			gatetest.Equal(t, uri, readResponse(t, s.sendRaw("GET "+uri+" HTTP/1.1", "Host: shop.test")).Status, status)
		}
		write(t, s.dir, "proceed", "")
	})
}

func TestIncludeBehindACDN(t *testing.T) {
	const buyer, ownList = "2001:db8::7", "set_real_ip_from 127.0.0.1;"
	edge := route{from: "127.0.0.1", to: "127.0.0.1"}
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{})
		s.admit()
		advised := strings.Replace(printed(t, "CDN.md", "nginx", "X-Forwarded-For"), "198.51.100.0/24", edge.from, 1)
		for _, l := range []layout{{inServer: advised}, {inHTTP: ownList + "real_ip_header X-Forwarded-For;"}} {
			s.restartNginx(l)
			s.wantStranger(s.stranger(edge), buyer, append(claiming(forgedAddress), "X-Forwarded-For: "+buyer)...)
			s.wantStranger(s.stranger(direct), buyerAddress, claiming(forgedAddress)...)
			// Not even a trusted sender can pose as the gate.
			s.wantStranger(s.stranger(route{from: edge.from, to: "127.0.0.2"}), "127.0.0.3", claiming("127.0.0.3")...)
		}

		s.restartNginx(layout{inHTTP: ownList + "real_ip_header Unknown-Client;"})
		s.wantStranger(s.stranger(edge), buyer, "Unknown-Client: "+buyer, "X-Real-IP: "+forgedAddress)
		s.wantMisaddressed(direct, "change it to X-Forwarded-For")

		s.restartNginx(layout{inServer: ownList})
		s.wantMisaddressed(direct, "set_real_ip_from 127.0.0.3;")
	})
}

func TestIncludeBehindATCPBalancer(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{})
		advised := strings.Replace(printed(t, "CDN.md", "nginx", "proxy_protocol"), "192.0.2.0/24", "127.0.0.1", 1)
		s.restartNginx(layout{inServer: advised})
		s.wantMisaddressed(direct, "--shop-proxy-protocol")

		s.restartNginx(layout{inServer: advised, listen: "proxy_protocol"})
		s.restartGate("--shop-local", "--shop-proxy-protocol")
		untrusted := route{from: buyerAddress, to: "127.0.0.1", preamble: "PROXY TCP4 127.0.0.3 127.0.0.2 1 443\r\n"}
		first := s.stranger(untrusted)
		await(t, "a full room", func() bool { return first.Visit("/").Status == http.StatusOK })
		s.wantStranger(s.stranger(untrusted), buyerAddress)
		for _, ends := range []string{"TCP4 203.0.113.7 203.0.113.1", "TCP6 2001:db8::7 2001:db8::1", "TCP4 127.0.0.3 127.0.0.2"} {
			balancer := route{from: "127.0.0.1", to: "127.0.0.1", preamble: "PROXY " + ends + " 1 443\r\n"}
			s.wantStranger(s.stranger(balancer), strings.Fields(ends)[1], claiming(forgedAddress)...)
		}
	})
}

func TestIncludeExplainsAWrongShop(t *testing.T) {
	onEveryHosting(t, func(t *testing.T, h hosting) {
		s := startHostedSite(t, h, layout{inHTTP: "server { listen 127.0.0.2:PLAIN; return 301 https://$http_host$request_uri; }"})
		for _, c := range []struct {
			flags  string
			status int
			logged string
		}{
			{"--shop https://127.0.0.2:" + s.port, http.StatusBadGateway, "add --shop-local"},
			{"--shop http://127.0.0.1:" + s.plain, http.StatusLoopDetected, "leads back to the gate"},
			{"--shop-local --shop http://127.0.0.2:" + s.plain, http.StatusLoopDetected, "must start with https://"},
			{"--shop-local --shop https://127.0.0.2:" + s.plain, http.StatusBadGateway, "listen 127.0.0.2"},
			{"--shop-local --shop-proxy-protocol", http.StatusBadGateway, "listen 127.0.0.2"},
		} {
			s.restartGate(strings.Fields(c.flags)...)
			s.shielded(func() { gatetest.Equal(t, c.flags, s.stranger(direct).Visit("/open/").Status, c.status) })
			await(t, c.logged, func() bool { return strings.Contains(s.gate.Log(), c.logged) })
		}
	})
}
