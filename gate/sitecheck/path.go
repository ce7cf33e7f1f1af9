package sitecheck

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
)

const curePath = "Pass the path and the query to the gate unchanged, and rewrite them between the gate and the shop. " +
	"In nginx, a slash after the address in proxy_pass removes a prefix."

// onward finds the next page in the URL of the cookie test, or in a presale's form.
var onward = regexp.MustCompile(`/\.gate/(?:enter|code)\?to=(%2[Ff][^"&]*)`)

// destination returns the page to which the gate will send a newcomer, or nil if r does not show it.
func (r *response) destination() *url.URL {
	match := onward.FindStringSubmatch(r.header.Get("Location") + `"` + string(r.body))
	if match == nil || !r.isStoppedByGate() {
		return nil
	}
	uri, _ := url.QueryUnescape(match[1]) // empty after an error
	to, _ := url.ParseRequestURI(uri)     // nil after an error
	return to
}

// judgeCookieTest wants the gate's redirect to stay on the site. Some proxies rewrite Location.
func judgeCookieTest(r *response) verdict {
	if r.ticket == nil {
		return fail("a newcomer's cookie is removed, so nobody can queue").advise(cureCookie)
	}
	test := r.location()
	if sameHost(test.Hostname(), r.url.Hostname()) && unusualPort(test) == unusualPort(r.url) {
		return verdict{status: OK}
	}
	test.Scheme = r.url.Scheme // a further redirect may restore it
	return failOrWarn(r.cookieFor(test) == "", "a newcomer gets %v, on another host or port", r).
		advise("Pass the gate's Location header unchanged.")
}

// checkDestination finds a rewrite before the gate, which sends buyers on to the URL that it has seen.
// That is harmless only if the rewritten URL is public too.
func (s *site) checkDestination(ctx context.Context, page *url.URL, newcomer *response) verdict {
	to := newcomer.destination()
	switch {
	case to == nil:
		return verdict{status: OK}
	case to.Path == page.Path && to.RawQuery == "" && page.RawQuery != "":
		return warn("the gate sends a newcomer on without the page's query").advise(curePath)
	case to.Path == page.Path:
		return verdict{status: OK}
	}

	const sends = "the gate sends a newcomer on to %.200q, "
	r := s.load(ctx, to.RequestURI(), navigation)
	if next := r.destination(); next != nil && next.Path != to.Path {
		return fail(sends+"and from there to %.200q", to.Path, next.Path).advise(curePath)
	}
	if r.isStoppedByGate() {
		return verdict{status: OK}
	}
	isLost := r.status == http.StatusNotFound || r.isPage()
	// A proxy that gives the cookie test a prefix probably restores it in the next redirect too.
	isRestored := newcomer.isCookieTest() && newcomer.location().Path != gatePrefix+"enter"
	return failOrWarn(isLost && !isRestored, sends+"which gets %v outside the waiting room", to.Path, r).advise(curePath)
}
