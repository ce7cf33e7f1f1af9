package gate

import (
	"fmt"
	"maps"
	"net/http/httputil"
	"net/netip"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/paths"
)

// siteBits is the prefix of an IPv6 network that one subscriber has at least.
const siteBits = 64

// trustedProxies are the public addresses from which the gate believes X-Forwarded-*. Loopback and private ones need no entry.
type trustedProxies []netip.Prefix

func parseProxies(texts []string) (trustedProxies, error) {
	var list trustedProxies
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil {
			network, err = addr.Unmap().Prefix(addr.Unmap().BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf("--trusted-proxies: %q is not an address or a CIDR range, such as 198.51.100.0/24", text)
		}
		list = append(list, network)
	}
	return list, nil
}

func (t trustedProxies) has(addr netip.Addr) bool {
	listed := func(network netip.Prefix) bool { return network.Contains(addr) }
	return addr.IsLoopback() || addr.IsPrivate() || slices.ContainsFunc(t, listed)
}

// parseHop takes an address with or without a port. The result is zero for anything else.
func parseHop(text string) netip.Addr {
	text = strings.TrimSpace(text)
	withPort, err := netip.ParseAddrPort(text)
	addr := withPort.Addr()
	if err != nil {
		addr, _ = netip.ParseAddr(text)
	}
	return addr.Unmap().WithZone("")
}

func (q *request) fromTrustedProxy() bool { return q.entrance.proxies.has(parseHop(q.r.RemoteAddr)) }

// clientNetwork returns the address, or the IPv6 /64, of the nearest hop that is not a trusted proxy, or else of the first hop.
func (q *request) clientNetwork() netip.Prefix {
	addr := parseHop(q.r.RemoteAddr)
	hops := strings.Split(strings.Join(q.r.Header["X-Forwarded-For"], ","), ",")
	for _, text := range slices.Backward(hops) {
		hop := parseHop(text)
		if !q.entrance.proxies.has(addr) || !hop.IsValid() {
			break
		}
		addr = hop
	}
	network, _ := addr.Prefix(min(siteBits, addr.BitLen())) // zero for a zero address
	return network
}

// describeClient tells the shop about the client, in the words of a trusted proxy if there is one.
func (t trustedProxies) describeClient(p *httputil.ProxyRequest) {
	trusted := t.has(parseHop(p.In.RemoteAddr))
	if !trusted {
		maps.DeleteFunc(p.Out.Header, func(name string, _ []string) bool { return describesPeer(name) })
	}
	p.SetXForwarded()
	if trusted {
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
			if values, ok := p.In.Header[name]; ok {
				p.Out.Header[name] = values
			}
		}
	}
}

// describesPeer reports whether a shop may trust a header to come from a proxy.
func describesPeer(name string) bool {
	name = paths.CGIName(name)
	return strings.HasPrefix(name, "x-forwarded-") || name == "x-real-ip"
}

// placesNetwork is zero unless places are limited.
func (q *request) placesNetwork() netip.Prefix {
	if q.entrance.cfg.PlacesPerAddress == 0 {
		return netip.Prefix{}
	}
	return q.clientNetwork()
}
