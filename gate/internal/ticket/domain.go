package ticket

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
	"golang.org/x/net/publicsuffix"
)

// hostNames converts a name to the ASCII form that browsers send in Host, and expect in a cookie.
var hostNames = idna.New(idna.MapForLookup(), idna.BidiRule(), idna.CheckHyphens(false))

// parseCookieDomain returns the ASCII form of Options.Domain. It rejects a domain whose cookies browsers would drop, since nobody
// could then enter.
func parseCookieDomain(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	name, err := hostNames.ToASCII(strings.TrimSpace(text))
	name = strings.TrimSuffix(strings.TrimPrefix(name, "."), ".")
	switch {
	case err != nil, !utf8.ValidString(text), !isDomainName(name):
		return "", fmt.Errorf("--cookie-domain %q must be a domain name, such as example.com", text)
	case !isDomain(name):
		return "", fmt.Errorf("--cookie-domain %q is a public suffix, for which browsers drop cookies; name your own domain below it, or omit the flag", text)
	}
	return name, nil
}

func isDomainName(name string) bool {
	cookie := http.Cookie{Name: CookieName, Domain: name}
	hasInnerDots := strings.Contains(name, ".") && strings.Trim(name, ".") == name
	return hasInnerDots && net.ParseIP(name) == nil && cookie.Valid() == nil
}

// isDomain reports whether browsers accept name, in ASCII, as a cookie's domain.
func isDomain(name string) bool { return isDomainName(name) && hasOneOwner(name, name) }

// hasOneOwner reports whether domain, which is host or a parent of it, lies below the public suffix of host.
func hasOneOwner(domain, host string) bool {
	suffix, _ := publicsuffix.PublicSuffix(host)
	return len(suffix) < len(domain)
}

// Covers reports whether browsers share the cookie with host. A public suffix between the two, as under amazonaws.com, prevents that.
func (s *Signer) Covers(host string) bool {
	return s.domain != "" && strings.HasSuffix("."+host, "."+s.domain) && hasOneOwner(s.domain, host)
}

// SharedDomain returns the domain of which each host is the apex or a direct subdomain, or "".
func SharedDomain(a, b string) string {
	_, aboveA, _ := strings.Cut(a, ".")
	_, aboveB, _ := strings.Cut(b, ".")
	var domain string
	switch {
	case a == aboveB:
		domain = a
	case b == aboveA, aboveA == aboveB:
		domain = aboveA
	}
	if !isDomain(domain) {
		return ""
	}
	return domain
}
