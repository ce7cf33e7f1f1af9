package gate

import (
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func fromAddress(address string, r *http.Request) *http.Request {
	r.RemoteAddr = net.JoinHostPort(address, "1234")
	return r
}

func TestOnlyTrustedAddressesDescribeTheirClients(t *testing.T) {
	g := newSite(t, 0).gate(func(c *Config) {
		c.TrustedProxies = []string{"198.51.100.64/26", "203.0.113.2", "::ffff:203.0.113.8", "2001:db8:1::/48", "2001:db8:2::2"}
	})
	for trusted, addresses := range map[bool]string{
		true: `198.51.100.64 198.51.100.127 ::ffff:198.51.100.64 203.0.113.2 203.0.113.8 2001:db8:1:: 2001:db8:1:ffff::1 2001:db8:2::2
			2001:db8:2::2%eth0 127.0.0.1 127.255.255.255 ::1 10.0.0.0 10.255.255.255 172.16.0.0 172.31.255.255 192.168.255.255 fc00:: fdff::`,
		false: `198.51.100.63 198.51.100.128 203.0.113.3 203.0.113.20 203.0.113.9 2001:db8:0:ffff:: 2001:db8:10:: 2001:db8:2::3 128.0.0.0
			::2 9.255.255.255 11.0.0.0 172.15.255.255 172.32.0.0 192.169.0.0 fbff:: fe00:: fe80::1 169.254.0.1 100.64.0.1 0.0.0.0 ::`,
	} {
		for address := range strings.FieldsSeq(addresses) {
			r := fromAddress(address, incoming("GET", "/", "", "X-Forwarded-For: 192.0.2.9", "X-Forwarded-Host: claimed.example",
				"X-Forwarded-Proto: https", "X-Real-Ip: 192.0.2.9", "X_Forwarded_Port: 1"))
			q := g.requestFor(r)
			equal(t, "the client behind "+address, q.clientNetwork().String() == "192.0.2.9/32", trusted)
			equal(t, "the host behind "+address, q.hostname() == "claimed.example", trusted)
			equal(t, "HTTPS behind "+address, q.isHTTPS(), trusted)

			out := r.Clone(t.Context())
			out.Header.Del("X-Forwarded-For") // as ReverseProxy does
			g.room.proxies.describeClient(&httputil.ProxyRequest{In: r, Out: out})
			for name, values := range r.Header {
				equal(t, name+" from "+address, out.Header.Get(name) == values[0], trusted)
			}
		}
	}
}

func TestTheClientIsTheNearestUntrustedHop(t *testing.T) {
	g := newSite(t, 0).gate()
	for lines, want := range map[string]string{
		"192.0.2.1, 192.0.2.2":           "192.0.2.2/32",
		"192.0.2.1|192.0.2.2":            "192.0.2.2/32",
		"192.0.2.1|192.0.2.2|10.0.0.2":   "192.0.2.2/32",
		"192.0.2.1, 10.0.0.2, 192.0.2.2": "192.0.2.2/32",
		"192.0.2.1, unknown":             "10.0.0.1/32",
		"192.0.2.1,, 10.0.0.2":           "10.0.0.2/32",
		"192.0.2.1, 10.0.0.2.example":    "10.0.0.1/32",
		"::ffff:192.0.2.3":               "192.0.2.3/32",
		"[2001:db8:0:3:ffff::1]:80":      "2001:db8:0:3::/64",
	} {
		r := fromAddress("10.0.0.1", incoming("GET", "/", ""))
		r.Header["X-Forwarded-For"] = strings.Split(lines, "|")
		equal(t, lines, g.requestFor(r).clientNetwork().String(), want)
	}
	seeds.OnlyInAnyCase(t, "the protocol", "https", func(protocol string) bool {
		return g.requestFor(fromAddress("10.0.0.1", incoming("GET", "/", "", "X-Forwarded-Proto: "+protocol+", https"))).isHTTPS()
	})
}

// The gate does not verify the certificate of a local shop.
func TestOnlyTheExactAddressIsALocalShop(t *testing.T) {
	isLocal := func(host string) bool {
		cfg := Config{Shop: "https://" + host + ":443", ShopLocal: true}
		cfg.setDefaults()
		_, err := newShop(&cfg)
		return err == nil
	}
	seeds.Only(t, "the host", localShopAddress, isLocal)
	equal(t, "another loopback address", isLocal("127.0.0.1"), false)
}

func TestAShopIsPublicJustOutsideThePrivateRanges(t *testing.T) {
	for address, want := range map[string]bool{
		"100.63.255.255": true, "100.64.0.0": false, "100.127.255.255": false, "100.128.0.0": true,
		"172.31.255.255": false, "172.32.0.0": true, "127.0.0.2": false, "fd00::1": false, "2001:db8::1": true,
	} {
		var s shop
		s.noteAddress(net.JoinHostPort(address, "80"))
		equal(t, address, s.isPublic(), want)
	}
}

func TestAGuestsResultPassesOnceForItsExactPageAndNetwork(t *testing.T) {
	const page, address = "/thanks?order=12", "192.0.2.2"
	s := newSite(t, 0)
	g := s.gate()
	passes := func(method, uri, from string, delay time.Duration) bool {
		g.room.guests.expectResult(g.requestFor(fromAddress(address, incoming("POST", "/order", ""))), page, s.server.Now().Add(-delay))
		q := g.requestFor(fromAddress(from, incoming(method, uri, "", "Upgrade: websocket"))) // which is never a new guest
		passed := g.room.admitGuest(q)
		equal(t, "a second request for "+uri, g.room.admitGuest(q), false)
		return passed
	}
	seeds.Only(t, "the page", page[1:], func(uri string) bool { return passes("GET", "/"+uri, address, 0) })
	equal(t, "a neighbor", passes("GET", page, "192.0.2.3", 0), false)
	equal(t, "a POST", passes("POST", page, address, 0), false)
	equal(t, "just in time", passes("GET", page, address, resultTimeout-1), true)
	equal(t, "too late", passes("GET", page, address, resultTimeout), false)
}

func TestAnySimilarAddressAtNginxIsAnotherBuyers(t *testing.T) {
	const buyer = "192.0.2.10"
	seeds.Only(t, "the address", buyer, func(taken string) bool {
		return !isMisaddressed(incoming("GET", "/", "", realIPHeader+": "+buyer), &http.Response{Header: http.Header{misaddressedHeader: {taken}}})
	}, "")
}
