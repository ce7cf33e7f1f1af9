package gate

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

// asksForThanks reports whether q is a buyer's request for the URL of Config.Done.
func (q *request) asksForThanks() bool { return q.entrance.paths.IsDone(q.url) && !q.isPrefetch() }

// resumeParameter makes the waiting page join the queue for the thank-you URL, which a mere reload of that URL must not do.
const resumeParameter = "resume"

// resumeLink returns the waiting page that leads to a thank-you URL. It is for a buyer whose visit has run out at the bank, and
// whose order the shop completes only at that URL.
func resumeLink(thanks string, unsent bool) string {
	route := waitRoute
	if unsent {
		route = unsentRoute
	}
	return viaExactly(route, thanks) + "&" + resumeParameter
}

// resumesThanks reports whether q follows a resumeLink.
func (q *request) resumesThanks() bool {
	return strings.HasPrefix(q.url.Path, ownPrefix) && q.url.Query().Has(resumeParameter)
}

// endAtThanks ends the visit if the shop has served its thank-you URL. Banks return buyers to that URL after a declined payment too.
// The shop then responds with an error or sends them back to the checkout, and they keep their visits.
func (x *exchange) endAtThanks(response *http.Response) {
	if !x.admitted || x.staff || !x.asksForThanks() {
		return
	}
	if response.StatusCode < http.StatusBadRequest && !x.leadsBackInside(response) {
		x.room.queue.Finish(x.visitor)
	}
}

// leadsBackInside reports whether response redirects to a protected page other than the thank-you page.
func (x *exchange) leadsBackInside(response *http.Response) bool {
	location := response.Header.Get("Location")
	if response.StatusCode/100 != 3 || location == "" {
		return false
	}
	target, err := x.url.Parse(location)
	if err != nil || !x.isOwnHost(target) {
		return false
	}
	target.Path = cmp.Or(target.Path, "/")
	_, open := x.entrance.paths.Opening(http.MethodGet, target)
	return !open && !x.entrance.paths.IsDone(target)
}

// isOwnHost reports whether u names no host, or one of this site.
func (q *request) isOwnHost(u *url.URL) bool {
	host := strings.ToLower(u.Hostname())
	if host == "" || host == q.hostname() || q.entrance.cookies.Covers(host) {
		return true
	}
	shop := url.URL{Host: q.entrance.shop.host}
	return strings.EqualFold(host, shop.Hostname())
}
