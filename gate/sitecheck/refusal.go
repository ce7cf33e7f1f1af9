package sitecheck

import (
	"context"
	"net/http"
)

const cureErrorPage = "Turn off the error page for status 429."

// checkOwnRefusal is checkRefusal for the gate's routes, for which proxies often have separate rules.
func (s *site) checkOwnRefusal(ctx context.Context) verdict {
	isServed := func() bool { return s.client.get(ctx, echoURI(s.home), nil).isEcho() }
	return s.checkRefusal(ctx, gatePrefix+"wait?"+leadingTo(s.home), isServed)
}

// checkPageRefusal is checkRefusal for a page of the shop.
func (s *site) checkPageRefusal(ctx context.Context, uri string) verdict {
	isServed := func() bool { return s.client.get(ctx, marked(uri), navigation).isStoppedByGate() }
	return s.checkRefusal(ctx, uri, isServed)
}

// checkRefusal wants the gate's 429 to arrive unchanged, since the waiting page has that status too.
// isServed sends a similar request just afterwards, which a rate limit or a challenge would also stop.
func (s *site) checkRefusal(ctx context.Context, uri string, isServed func() bool) verdict {
	var r *response
	certain := true
	for range maxAttempts {
		r = s.client.get(ctx, marked(uri), prefetch)
		switch {
		case r.isRefusal():
			return ok("the gate's 429 arrives unchanged")
		case r.isCookieTest(), r.isWaitingPage():
			return warn("not checked: a proxy removes the header Purpose").advise(cureHeaders)
		}
		// With any other status, a CDN may be declining the prefetch.
		isErrorPage := r.status == http.StatusTooManyRequests || r.status == http.StatusOK || r.isRedirect()
		certain = certain && isErrorPage && isServed()
		pause(ctx, retryPause)
	}
	if certain {
		return fail("the gate's 429 is replaced, so buyers would see no waiting page").advise(cureErrorPage)
	}
	return warn("not checked: a request gets %v instead of the gate's refusal", r).advise(cureErrorPage + " " + cureChallenge)
}
