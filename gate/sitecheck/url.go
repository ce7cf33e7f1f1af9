package sitecheck

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/url"
	"strings"

	"golang.org/x/net/idna"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

const (
	gatePrefix = "/.gate/"
	// marker identifies the check's made-up paths and parameters in a shop's log, and to the plugin and the verifiers.
	marker = "ticketing-check"
)

// The errors do not quote the URL, which may contain a password or a code.
var (
	errNotAPage    = errors.New("want an http or https URL, such as https://tickets.example.com/event")
	errCredentials = errors.New("want a URL without credentials; for basic auth, see docs/SITE-CHECK.md#behind-a-login")
	errOwnRoute    = errors.New("want a page of the shop, not a staff link or another route of the gate")
)

// ParsePage parses the URL of a shop's page, and drops its fragment.
func ParsePage(text string) (*url.URL, error) {
	text, _, _ = strings.Cut(text, "#")
	page, err := url.Parse(text)
	switch {
	case err != nil, page.Hostname() == "":
		return nil, errNotAPage
	case page.User != nil:
		return nil, errCredentials
	case page.Scheme != "http" && page.Scheme != "https":
		return nil, errNotAPage
	case strings.HasPrefix(page.Path, gatePrefix):
		return nil, errOwnRoute
	}
	page.Path = cmp.Or(page.Path, "/")
	page.RawQuery = strings.ReplaceAll(page.RawQuery, " ", "%20")
	return page, nil
}

// echoURI returns a new URI of the echo for a page.
func echoURI(page *url.URL) string { return echo.Dir + rand.Text() + "?" + leadingTo(page) }

func leadingTo(page *url.URL) string { return "to=" + url.QueryEscape(page.RequestURI()) }

// marked returns uri with a new parameter, which no buyer sends.
func marked(uri string) string {
	separator := "?"
	if strings.Contains(uri, "?") {
		separator = "&"
	}
	return uri + separator + marker + "=" + rand.Text()
}

// decoyBelow returns a new path below a page, for which no buyer asks.
func decoyBelow(page *url.URL) string {
	return strings.TrimSuffix(page.EscapedPath(), "/") + "/" + madeUpName()
}

func madeUpName() string { return marker + "-" + rand.Text() }

// sameHost compares two host names in any spelling.
func sameHost(a, b string) bool { return canonicalHost(a) == canonicalHost(b) }

func canonicalHost(name string) string {
	ascii, err := idna.Lookup.ToASCII(name)
	if err != nil { // as for an IPv6 address
		ascii = strings.ToLower(name)
	}
	return strings.TrimSuffix(ascii, ".")
}

// unusualPort returns the port of u, or "" for those of HTTP and HTTPS.
func unusualPort(u *url.URL) string {
	if u.Port() == "80" || u.Port() == "443" {
		return ""
	}
	return u.Port()
}
