package sitecheck

import (
	"cmp"
	"context"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
)

// minProxyTimeout is the shortest time after which an error is taken for a proxy's timeout.
const minProxyTimeout = time.Second

// checkLongPoll has the gate delay a body first, and only then a header, as a long poll does. nginx
// has one timeout for both, but marks a gate as down only if it runs out before the header.
func (s *site) checkLongPoll(ctx context.Context) verdict {
	v := s.checkDelay(ctx, echo.DelayBody)
	if v.status != OK {
		return v
	}
	return s.checkDelay(ctx, echo.DelayHeader)
}

// checkDelay repeats a request that was cut off, if the run has time for that, because a single
// broken connection proves no timeout.
func (s *site) checkDelay(ctx context.Context, parameter string) verdict {
	delay := cmp.Or(s.opts.LongPoll, defaultLongPoll)
	c := s.newClient()
	defer c.close()
	c.timeout += delay

	var r *response
	wasCut := false
	for range maxAttempts {
		uri := echoURI(s.home) + "&" + parameter + "=" + delay.String()
		began := time.Now()
		r = c.get(ctx, uri, headers{echo.CodeHeader: s.sealed})
		took := time.Since(began)
		// A busy page cannot follow the gate's header, and a proxy soon gives up looking for a gate.
		foundNoGate := r.isBusyPage() && (parameter == echo.DelayBody || took < delay/4)
		switch {
		case r.isEcho() && took >= delay:
			return ok("a response that takes %v arrives", delay)
		case r.isEcho(), took < minProxyTimeout, foundNoGate:
			// This attempt says nothing about a timeout, so try again.
		case wasCut, !hasTime(ctx, took+2*retryPause):
			return s.explainCut(ctx, r, took.Round(time.Second))
		default:
			wasCut = true
		}
		pause(ctx, retryPause)
	}
	return warn("not checked: the request gets %v too early", r).advise(cureRepeat)
}

func hasTime(ctx context.Context, d time.Duration) bool {
	deadline, _ := ctx.Deadline() // Run sets one
	return time.Until(deadline) > d
}

// explainCut tells a proxy's timeout from an outage.
func (s *site) explainCut(ctx context.Context, r *response, took time.Duration) verdict {
	if s.client.get(ctx, echoURI(s.home), nil).isOutage() {
		return warn("not checked: a slow request gets %v after %v, and the gates seem busy or down", r, took).advise(cureRepeat)
	}
	return fail("a slow request gets %v after %v", r, took).
		advise("Let every proxy wait 30 s for /.gate/, both for the first byte and between bytes (docs/CDN.md).")
}
