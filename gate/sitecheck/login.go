package sitecheck

import (
	"bytes"
	"context"
	"net/http"
	"net/url"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

const (
	cureRoute = "Pass all of /.gate/ to the gates, without a rewrite, login, rate limit or challenge. " +
		"In nginx, `location ^~ /.gate/` outranks a rule against hidden files."
	cureSecret = "Give all gates the same TICKETING_GATE_SECRET and --semaphore."
	cureCookie = "Pass the cookies that start with ticketing_gate, in both directions (docs/CDN.md)."
	cureLogin  = "Exempt this machine from the site's login (docs/SITE-CHECK.md#behind-a-login)."
	cureQuery  = "Pass the query unchanged (docs/CDN.md)."
	cureRepeat = "Look for the cause in the proxy's log, and repeat the check."
)

var (
	foreignCookie = fail("a gate rejects the cookie that it gets back").advise(cureSecret + " No proxy may change the cookie.")
	noRoom        = fail("a gate has no room on, and lets everyone pass").
			advise("Start it without --off and --observe. With --rooms, check a page whose room is on now.")
)

// ask requests the echo for a page as staff.
func (s *site) ask(ctx context.Context, page *url.URL, h headers) *response {
	return s.client.getPatiently(ctx, echoURI(page), h.with(echo.CodeHeader, s.sealed))
}

// checkRoute repeats one request for the echo, and wants a gate's fresh response each time.
func (s *site) checkRoute(ctx context.Context) verdict {
	uri := echoURI(s.pages[0])
	serials := map[string]bool{}
	for range cacheFills + 1 {
		r := s.client.getPatiently(ctx, uri, nil)
		switch {
		case !r.isEcho():
			return explainMissingEcho(r)
		case serials[r.echo.Serial]:
			return fail("a cache stores the responses of /.gate/, so buyers would share places").advise(cureCache)
		case !r.echo.HasQuery:
			return fail("requests for /.gate/ lose their query").advise(cureQuery)
		}
		serials[r.echo.Serial] = true
	}
	return ok("/.gate/ reaches a gate, uncached and with its query")
}

func explainMissingEcho(r *response) verdict {
	v := fail("a request for /.gate/ gets %v instead of a gate's answer", r)
	switch {
	case r.status == 0:
		return v.advise("Check the URL and the firewall. For a certificate of your own CA, give --ca.")
	case r.isRedirect():
		return v.advise("Give the URL at which buyers end up, or exempt /.gate/ from the redirect.")
	case r.status == http.StatusUnauthorized:
		return v.advise(cureLogin)
	case r.status == http.StatusBadRequest:
		return v.advise("Check the URL's scheme, and that the proxy sets Host only once. " + cureRoute)
	case r.isOutage():
		return v.advise("Check that the gates are running, and that the proxy has their addresses.")
	}
	return v.advise(cureRoute)
}

// checkRoom sets home and greeting.
func (s *site) checkRoom(ctx context.Context) verdict {
	for _, page := range s.pages {
		r := s.client.getPatiently(ctx, echoURI(page), nil)
		if !r.isEcho() {
			return explainMissingEcho(r)
		}
		if r.echo.Key != nil {
			s.home, s.greeting = page, r
			return ok("a room is on")
		}
	}
	return noRoom
}

// checkCode sets sealed and login.
func (s *site) checkCode(ctx context.Context) verdict {
	var err error
	s.sealed, err = echo.Seal(s.greeting.echo, s.opts.Code)
	if err != nil {
		return fail("%v", err).advise(cureRoute)
	}
	s.login = s.ask(ctx, s.home, nil)
	switch {
	case !s.login.isEcho():
		return explainMissingEcho(s.login)
	case s.login.echo.Seen == nil:
		return s.explainRejection(s.login)
	}
	return ok("the gate accepts the staff code")
}

// explainRejection says why a request with the code has not got the staff's echo.
func (s *site) explainRejection(r *response) verdict {
	switch {
	case !r.isEcho():
		return warn("not checked: a request for /.gate/ gets %v", r).advise(cureRepeat)
	case r.echo.Key == nil:
		return noRoom
	case !bytes.Equal(r.echo.Key, s.greeting.echo.Key):
		return fail("the gates have different secrets, so buyers would lose their places").advise(cureSecret)
	}
	return fail("a gate does not accept the code as a staff code").
		advise("Check that the first code in --code-file is on the gates' --staff list. " +
			"If it is, give every gate the same list and the right time, and pass the header " + echo.CodeHeader + ".")
}

func (s *site) checkCookie(ctx context.Context) verdict {
	set := s.login.ticket
	if set == nil {
		return fail("the gate's cookie is removed from responses, so nobody can queue").advise(cureCookie)
	}
	cookie := s.login.cookieFor(s.login.url)
	if cookie == "" || s.login.cookieFor(s.home) == "" {
		return fail("a browser would not return a cookie with Domain=%q, Path=%q and Secure=%v", set.Domain, set.Path, set.Secure).
			advise("Check --cookie-domain, X-Forwarded-Proto, and the proxy's rules that change cookies.")
	}

	r := s.ask(ctx, s.home, headers{"Cookie": cookie})
	switch seen := r.echo.Seen; {
	case seen == nil:
		return s.explainRejection(r)
	case seen.ForeignCookie:
		return foreignCookie
	case !seen.ValidCookie:
		return fail("the gate's cookie is removed from requests, so nobody can queue").advise(cureCookie)
	case set.SameSite == http.SameSiteStrictMode:
		return fail("a proxy sets SameSite=Strict, so a buyer who returns from a bank loses the visit").
			advise("Exempt the gate's cookie from that rule.")
	}
	return ok("the gate's cookie passes in both directions")
}
