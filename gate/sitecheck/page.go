package sitecheck

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"time"
)

const (
	// pagePause precedes each request for a page, to spare the shop and its rate limit.
	pagePause = 100 * time.Millisecond

	cureHeaders   = "Pass all headers on protected paths (docs/CDN.md)."
	cureChallenge = "Exempt this machine from logins, challenges and rate limits, and repeat the check."
	cureProxy     = "Read the proxy's log, and compare its rule for this page with ours (deploy/gate/README.md)."
	toServerBlock = "from the page's location to the server block."
)

var (
	// The gate never lets a newcomer's navigation pass, and gives it a ticket but no place.
	navigation = headers{"Accept": "text/html", "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}
	// The gate refuses a prefetch without joining, unless it is admitted. Some CDNs would answer
	// Sec-Purpose themselves, so this has its two other names.
	prefetch = navigation.with("Purpose", "prefetch").with("X-Sec-Purpose", "prefetch")
)

func (s *site) load(ctx context.Context, uri string, h headers) *response {
	pause(ctx, pagePause)
	return s.client.getPatiently(ctx, uri, h)
}

var notReached = warn("not checked").advise("Resolve this page's previous line first.")

// checkPage lets staff load a page only if the gate is seen to protect it, because that might otherwise do harm.
func (s *site) checkPage(ctx context.Context, page *url.URL) {
	login := s.ask(ctx, page, nil) // each room has its own cookie
	record := func(check string, v verdict) bool { return s.record(ctx, check, page.String(), v) }
	if login.ticket != nil && !s.probedRooms[login.ticket.Name] {
		s.probedRooms[login.ticket.Name] = true
		door := s.checkDoor(ctx, page)
		s.doorHasFailed = s.doorHasFailed || door.status == Fail
		record("door", door)
	}

	isSafe := record("page", s.checkProtection(ctx, page, login)) &&
		record("response", s.checkPageRefusal(ctx, page.RequestURI()))
	if !isSafe {
		record("cache", notReached)
		return
	}
	cache, staff := s.checkCache(ctx, page, login.cookieFor(page))
	if staff != nil {
		record("shop", judgeShop(staff, s.briefErrors))
	}
	// This verdict stands even if the run has ended, because it may say to purge.
	s.results.add("cache", page.String(), cache)
}

// checkProtection sends only what newcomers send, so it stores nothing in a cache that they would not.
func (s *site) checkProtection(ctx context.Context, page *url.URL, login *response) verdict {
	switch seen := login.echo.Seen; {
	case seen == nil:
		return s.explainRejection(login)
	case seen.PageIsOpen:
		return fail("the gate does not protect this page").advise("Check --open and --protect.")
	}
	worst := ok("the gate stops a newcomer")
	tickets := map[string]bool{}
	uri := page.RequestURI()
	for i, uri := range []string{uri, uri, marked(uri)} {
		r := s.load(ctx, uri, navigation)
		if r.ticket != nil {
			if tickets[r.ticket.Value] {
				return fail("two newcomers get the same cookie, and so share a place").advise(cureCache)
			}
			tickets[r.ticket.Value] = true
			if page.Scheme == "https" && login.hasSecureTicket() && !r.hasSecureTicket() {
				return fail("the cookie is Secure at /.gate/, but not at this page").
					advise("Send the same forwarding headers for both. In nginx, move proxy_set_header " + toServerBlock)
			}
		}
		worst = worse(worst, s.checkNewcomer(ctx, r))
		if i == 0 {
			worst = worse(worst, s.checkDestination(ctx, page, r))
		}
		if worst.status == Fail {
			break
		}
	}
	return worst
}

func (s *site) checkNewcomer(ctx context.Context, r *response) verdict {
	switch {
	case r.isCookieTest():
		return judgeCookieTest(r)
	case r.isStoppedByGate():
		return verdict{status: OK}
	case r.status == http.StatusTooManyRequests:
		return warn("not checked: a newcomer gets a 429 that is not the gate's").advise(cureErrorPage + " " + cureChallenge)
	case r.isRejectedByGate() && r.status == http.StatusNotFound:
		return fail("this page is sent to a gate that has no shop").
			advise("Start the gates with --shop, or use the proxy's file for forward-auth.")
	case r.isRejectedByGate():
		return fail("the gate rejects a newcomer's request with %.200s", bytes.TrimSpace(r.body)).advise(cureProxy)
	case r.status == http.StatusUnauthorized:
		return judgeUnauthorized(r, s.login.echo.Seen.ForwardAuth)
	case r.status != 0 && r.isServerError(): // a firewall against bots may close the connection
		gatesRespond := s.client.get(ctx, echoURI(s.home), nil).isEcho()
		return failOrWarn(gatesRespond, "a newcomer gets %v, and so cannot queue", r).advise(cureProxy)
	case r.isRedirectLoop():
		return fail("this page redirects a newcomer to itself").advise(cureProxy)
	case !r.isSuccess():
		return warn("not checked: a newcomer gets %v, which is not the gate's", r).
			advise("Give the URL at which buyers end up. " + cureChallenge)
	case r.ticket != nil:
		return warn("not checked: a newcomer passes as a guest, so Sec-Fetch-Mode seems to be removed").
			advise(cureHeaders + " Purge any cache, which may have stored the page.")
	case r.mayBeChallenge():
		return warn("not checked: a newcomer gets %v, which may be a bot challenge", r).
			advise(cureChallenge + " If you have none, this page is not protected.")
	}
	return fail("a newcomer bypasses the gate, and gets %v", r).
		advise("Purge the cache, and remove any rule that sends this page straight to the shop, or changes its path before the gate.")
}

// judgeUnauthorized explains a 401. With forward-auth, nginx's auth_request is ours, and otherwise the site's login.
func judgeUnauthorized(r *response, forwardAuth bool) verdict {
	switch {
	case !r.isBareNginxRefusal():
		return warn("not checked: a newcomer gets %v", r).advise(cureLogin)
	case forwardAuth:
		return fail("a newcomer gets nginx's own 401, and so cannot queue").advise("Move error_page " + toServerBlock)
	}
	return fail("a newcomer gets nginx's own 401, and so cannot log in").
		advise("Keep the login's `error_page 401` in the server block. If it is there, " +
			"an `if` block drops it, so copy our current files (deploy/gate/README.md). " + cureLogin)
}
