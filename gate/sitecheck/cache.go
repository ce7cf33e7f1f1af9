package sitecheck

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strings"
)

const (
	// cacheFills is enough requests for a cache that stores a response only at its third use.
	cacheFills = 3

	cureCache = "Turn the cache off for protected paths and /.gate/, including /.gate/check (docs/CDN.md). " +
		"Then purge it, because it may have stored a page for everyone."
)

// blameCache marks a verdict on a cache that may store what staff load.
func (v verdict) blameCache() verdict {
	v.stopsStaff = true
	return v.advise(cureCache)
}

// checkCache lets a stranger follow staff. It begins with the URL whose storing would do the least harm.
// It also returns the shop's last response to staff, or nil if that may not be the shop's.
func (s *site) checkCache(ctx context.Context, page *url.URL, cookie string) (v verdict, shop *response) {
	switch {
	case cookie == "":
		return warn("not checked: staff get no cookie for this page").advise(cureCookie), nil
	case s.staffMustStop:
		return warn("not checked: the fault above could affect this page too").advise("Correct that fault first."), nil
	}
	asStaff := prefetch.with("Cookie", cookie)
	v = s.checkDecoy(ctx, page, asStaff)
	if v.status == OK {
		v, shop = s.checkAfterStaff(ctx, marked(page.RequestURI()), asStaff)
	}
	if shop != nil && !shop.isOutage() {
		s.served = append(s.served, shop)
	}
	if v.status == OK { // some caches skip every URL with a query
		v, shop = s.checkAfterStaff(ctx, page.RequestURI(), asStaff)
	}
	s.staffMustStop = v.stopsStaff
	return v, shop
}

// follow loads uri with the staff's headers, and then as a newcomer.
func (s *site) follow(ctx context.Context, uri string, asStaff headers) (staff, stranger *response) {
	for range cacheFills {
		staff = s.loadAsStaff(ctx, uri, asStaff)
		if staff.isOutage() {
			break
		}
	}
	return staff, s.load(ctx, uri, navigation)
}

// checkDecoy looks for a cache that ignores the query, and so would store a marked page for everyone.
func (s *site) checkDecoy(ctx context.Context, page *url.URL, asStaff headers) verdict {
	if !s.load(ctx, decoyBelow(page), navigation).isStoppedByGate() {
		return ok("the paths below the page are open")
	}
	decoy := decoyBelow(page)
	_, stranger := s.follow(ctx, decoy, asStaff)
	leaks := stranger.isPage()
	if stranger.status == http.StatusNotFound { // some CDNs keep any 404 for a moment, which is harmless
		leaks = s.load(ctx, marked(decoy), navigation).status == http.StatusNotFound
	}
	if leaks {
		return fail("a stranger gets the shop's response for a path below this page after staff").blameCache()
	}
	return ok("a made-up path is not stored")
}

func (s *site) checkAfterStaff(ctx context.Context, uri string, asStaff headers) (v verdict, shop *response) {
	staff, stranger := s.follow(ctx, uri, asStaff)
	switch {
	case staff.isStoppedByGate():
		return fail("the gate stops staff, as it would stop admitted buyers").
			advise(cureCookie + " Give all gates the same secret and --staff. Turn off and purge any cache of this page."), nil
	case s.isLeak(ctx, uri, staff, stranger):
		return fail("a stranger gets this page after staff").blameCache(), nil
	case !stranger.isStoppedByGate():
		return warn("a stranger who follows staff gets %v, from a cache, a challenge or a rate limit", stranger).blameCache(), nil
	}
	return judgeCacheControl(staff), staff
}

func judgeCacheControl(staff *response) verdict {
	control := strings.ToLower(strings.Join(staff.header.Values("Cache-Control"), ","))
	switch {
	case staff.err != nil, !staff.isSuccess():
		v := notReached
		v.stopsStaff = staff.isServerError()
		return v
	case !strings.Contains(control, "private") && !strings.Contains(control, "no-store"):
		return warn("the page has lost the gate's Cache-Control, so a cache may store it").
			advise("Remove the rule that replaces that header, and purge the cache. In nginx, move add_header " + toServerBlock)
	}
	return ok("staff get the page, and a stranger who follows does not")
}

// isLeak reports whether the stranger has certainly got the shop's page. A challenge that has begun
// during the check would also answer for a new URL.
func (s *site) isLeak(ctx context.Context, uri string, staff, stranger *response) bool {
	switch {
	case !stranger.isSuccess():
		return false
	case !stranger.mayBeChallenge():
		return true
	}
	return bytes.Equal(staff.body, stranger.body) && s.load(ctx, marked(uri), navigation).isStoppedByGate()
}
