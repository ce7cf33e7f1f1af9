package sitecheck

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// This file checks what the gate believes about the sender of a request.

const (
	// These values are reserved for documentation, and appear only in headers.
	forgedAddress = "192.0.2.77"
	forgedHost    = "forged.invalid"

	cureTrust = "If a CDN or balancer sets X-Forwarded-For, let your proxy and --trusted-proxies trust it. " +
		"Behind a TCP balancer, buyers could forge that header, so use the PROXY protocol (docs/CDN.md)."
	cureForgery = "Let your proxy remove or replace all of Forwarded, X-Forwarded-Host and X-Real-IP (deploy/gate/README.md)."
	cureOutside = "Run the check from outside your network, with the site's public URL."
)

// translated are the networks that a NAT hides although they are not private.
var translated = []netip.Prefix{
	netip.MustParsePrefix("100.64.0.0/10"), // carriers
	netip.MustParsePrefix("192.0.0.0/24"),  // 464XLAT
	netip.MustParsePrefix("198.18.0.0/15"), // some VPNs
}

func isPublic(addr netip.Addr) bool {
	isTranslated := slices.ContainsFunc(translated, func(p netip.Prefix) bool { return p.Contains(addr) })
	return addr.IsGlobalUnicast() && !addr.IsPrivate() && !isTranslated
}

func judgeHost(page *url.URL, login *response) verdict {
	seen := login.echo.Seen.Host
	if !sameHost(seen, page.Hostname()) {
		return fail("the gate sees the host %.200q", seen).
			advise("Keep Host in every proxy. If the shop needs another name, give the gate --shop-host.")
	}
	return ok("the gate sees the host %s", seen)
}

func judgeScheme(page *url.URL, login *response) verdict {
	const cure = "Set X-Forwarded-Proto where TLS ends, and trust that proxy (docs/CDN.md)."
	sentHTTPS, seenHTTPS := page.Scheme == "https", login.echo.Seen.HTTPS
	lacksSecure := login.ticket != nil && !login.ticket.Secure
	switch {
	case sentHTTPS && !seenHTTPS:
		return failOrWarn(lacksSecure, "the gate sees http, and so does not mark its cookie as Secure").advise(cure)
	case sentHTTPS && lacksSecure:
		return fail("a proxy removes Secure from the gate's cookie").advise("Exempt that cookie from the rule.")
	case !sentHTTPS && seenHTTPS:
		return warn("the gate sees https").advise("Give the https URL, if buyers use that. " + cure)
	}
	return ok("the gate sees %s", page.Scheme)
}

// ownAddress returns the address from which login has reached the site, or zero if nothing shows it.
func ownAddress(given netip.Addr, login *response) netip.Addr {
	seen := login.echo.Seen
	// An office's own proxy may list a private address, which a public site rightly ignores.
	isLocalHop := seen.FirstHop == login.local && !isPublic(login.remote)
	switch {
	case given.IsValid() && given.Is4() == login.local.Is4():
		return given
	case isPublic(login.local) && seen.Client.Contains(login.local):
		return login.local
	case seen.CDNClient.IsValid():
		return seen.CDNClient
	// A first hop that agrees with the gate proves nothing, because a proxy may have replaced the list.
	case !seen.Client.Contains(seen.FirstHop) && (isPublic(seen.FirstHop) || isLocalHop):
		return seen.FirstHop
	case isPublic(login.local) && login.local.Is4(): // NAT64 translates public IPv6 addresses
		return login.local
	}
	return netip.Addr{}
}

func judgeAddress(given netip.Addr, login *response) verdict {
	const harm = "so --places-per-address would shut buyers out"
	seen, own := login.echo.Seen, ownAddress(given, login)
	client := strings.TrimSuffix(seen.Client.String(), "/32")
	switch {
	case seen.Client.Contains(own):
		return ok("the gate sees this machine as %s", client)
	case own.IsValid():
		return failOrWarn(seen.LimitsPlaces, "the gate sees %s instead of %v, %s", client, own, harm).advise(cureTrust)
	case isPublic(login.remote) && !isPublic(seen.Client.Addr()):
		// A private address may be this machine's own, inside the site's network.
		certain := seen.LimitsPlaces && seen.Client.Addr().IsLoopback()
		return failOrWarn(certain, "the gate sees the internal address %s, %s", client, harm).advise(cureTrust)
	case seen.ClientIsTrusted:
		return warn("not checked: the gate sees %s, which it trusts as a proxy", client).advise(cureOutside)
	}
	return warn("not checked: the gate sees %s, which may be this machine or a CDN", client).
		advise("Give this machine's public address as --address, in the IP version of the connection.")
}

func (s *site) checkForgery(ctx context.Context) verdict {
	r := s.ask(ctx, s.home, headers{
		"Forwarded":        "for=" + forgedAddress,
		"X-Forwarded-For":  forgedAddress,
		"X-Forwarded-Host": forgedHost,
		"X-Real-Ip":        forgedAddress,
	})
	seen := r.echo.Seen
	if seen == nil {
		return s.explainRejection(r)
	}
	isBelieved := seen.Client.Addr().String() == forgedAddress
	mayBeInside := s.login.echo.Seen.ClientIsTrusted && !isPublic(ownAddress(s.opts.Address, s.login))
	switch {
	case isBelieved && mayBeInside:
		return warn("the gate believes a forged address, which is right only inside your network").advise(cureOutside)
	case isBelieved:
		return fail("the gate believes a forged address, so a script can evade any limit per address").
			advise("Let the outermost proxy replace X-Forwarded-For or append to it, and trust only your own proxies. " +
				"Behind a TCP balancer, use the PROXY protocol (docs/CDN.md). " + cureForgery)
	case seen.Host == forgedHost:
		return fail("the gate believes a forged X-Forwarded-Host").advise(cureForgery)
	// With forward-auth, the proxy may clean the shop's requests by other rules than the gate's.
	case strings.Contains(seen.Forwarded, forgedAddress):
		return failOrWarn(!seen.ForwardAuth, "a forged Forwarded header passes, and the shop may believe it").advise(cureForgery)
	case strings.Contains(seen.RealIP, forgedAddress) && !seen.ForwardAuth:
		return warn("a forged X-Real-IP passes, and the shop may believe it").advise(cureForgery)
	}
	return ok("forged addresses and hosts are ignored")
}
