package sitecheck

import (
	"net/netip"
	"net/url"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

// These networks cannot be built on loopback.
func TestAddressesOnTheInternet(t *testing.T) {
	parse := func(text string) netip.Addr {
		addr, _ := netip.ParseAddr(text) // zero for ""
		return addr
	}
	for name, c := range map[string]struct {
		given, local, firstHop, client string
		want                           Status
	}{
		"public":                  {local: buyerAddress, client: buyerAddress + "/32", want: OK},
		"public, CDN":             {local: buyerAddress, client: cdnAddress + "/32", want: Fail},
		"IPv6":                    {local: "2001:db8::9", client: "2001:db8::/64", want: OK},
		"IPv6, IPv4 given":        {given: buyerAddress, local: "2001:db8::9", client: "2001:db8::/64", want: OK},
		"NAT64":                   {local: "2001:db8::9", client: buyerAddress + "/32", want: Warn},
		"NAT":                     {local: "10.0.0.5", firstHop: buyerAddress, client: buyerAddress + "/32", want: Warn},
		"carrier's NAT":           {local: "100.64.0.5", client: buyerAddress + "/32", want: Warn},
		"office's proxy":          {local: "10.0.0.5", firstHop: "10.0.0.5", client: buyerAddress + "/32", want: Warn},
		"inside the network":      {local: "10.0.0.5", client: "10.0.0.1/32", want: Warn},
		"no X-Forwarded-For":      {local: "10.0.0.5", client: "127.0.0.1/32", want: Fail},
		"an ingress in 100.64/10": {local: "10.0.0.5", firstHop: buyerAddress, client: "100.64.0.7/32", want: Fail},
	} {
		seen := &echo.Seen{LimitsPlaces: true, Client: netip.MustParsePrefix(c.client), FirstHop: parse(c.firstHop)}
		login := &response{local: parse(c.local), remote: parse("198.51.100.1"), echo: echo.Reply{Seen: seen}}
		if got := judgeAddress(parse(c.given), login); got.status != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
		seen.LimitsPlaces = false
		if got := judgeAddress(parse(c.given), login); got.status == Fail {
			t.Errorf("%s, without a limit: got %v", name, got)
		}
	}
}

func TestSpellingsOfAHost(t *testing.T) {
	for sent, seen := range map[string]string{
		"Shop.test:8443": "shop.test",
		"shop.test.":     "shop.test",
		"bühne.test":     "xn--bhne-0ra.test",
		"[::1]:8080":     "::1",
	} {
		login := &response{echo: echo.Reply{Seen: &echo.Seen{Host: seen}}}
		if got := judgeHost(&url.URL{Host: sent}, login); got.status != OK {
			t.Errorf("%s: %v", sent, got)
		}
	}
}
