package sitecheck

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
)

// shopTimeouts is how many of a request's timeouts the shop gets for a page, which makes about 20 s.
const shopTimeouts = 2

// loadAsStaff waits longer than load for a slow shop, and does not ask again if that time runs out.
func (s *site) loadAsStaff(ctx context.Context, uri string, asStaff headers) *response {
	pause(ctx, pagePause)
	patient := *s.client
	patient.timeout *= shopTimeouts
	ctx, cancel := context.WithTimeout(ctx, patient.timeout)
	defer cancel()
	r := patient.getPatiently(ctx, uri, asStaff)
	if r.followsError && !r.isOutage() {
		s.briefErrors++
	}
	return r
}

// judgeShop takes what staff have got for a page at which the gate stops newcomers.
func judgeShop(staff *response, briefErrors int) verdict {
	const cureAddress = "Give the shop its public URL, and let it trust Host and X-Forwarded-Proto."
	switch {
	case staff.isServerError():
		return fail("staff get %v, as admitted buyers would", staff).
			advise("Check that the shop works, and that the gate or the proxy has its address. Their logs have the error.")
	case staff.isSuccess() && briefErrors > 1:
		return warn("%d requests of staff succeed only after a server error", briefErrors).
			advise("Check each gate's --shop, and each of the shop's servers.")
	case staff.isSuccess():
		return ok("the shop serves the page to staff")
	case staff.isRedirectLoop():
		return fail("the shop redirects this page to itself").advise(cureAddress)
	case staff.isRedirect() && isLoopback(staff.location()) && !isLoopback(staff.url):
		return fail("staff get %v, which buyers cannot reach", staff).advise(cureAddress)
	case staff.status == http.StatusUnauthorized:
		return warn("not checked: staff get %v", staff).advise(cureLogin)
	}
	return warn("not checked: staff get %v", staff).
		advise("Give a page that has status 200 without a cart or a login. If this is one, check the shop, --shop and --shop-host.")
}

func isLoopback(u *url.URL) bool {
	address, _ := netip.ParseAddr(u.Hostname()) // zero for a name
	return address.IsLoopback() || u.Hostname() == "localhost"
}
