package gate

import (
	"net/url"
	"strings"
)

// consequences are what a queue does to a client that is not admitted.
var consequences = map[requestKind]string{
	pageLoad:       "would queue",
	formSubmission: "would refuse a form",
	background:     "would refuse",
}

// observe reports what a queue would do to a protected request, and warns if waiting would not help its sender.
func (g *Gate) observe(q *request) {
	g.requestLog.info(q, consequences[q.kind()])
	if cause := g.failureInQueue(q); cause != "" {
		g.requestLog.warn(q, "would fail in a queue", "cause", cause)
	}
}

// failureInQueue returns why q would come without the ticket of an admitted buyer, and what to do, or "".
func (g *Gate) failureInQueue(q *request) string {
	origin, err := url.Parse(q.r.Header.Get("Origin"))
	hasOrigin := err == nil && origin.Host != ""
	otherOrigin := hasOrigin && (q.fromOtherOrigin() || !strings.EqualFold(origin.Hostname(), q.hostname()))
	fromBrowser := hasOrigin || q.r.Header.Get("Sec-Fetch-Mode") != "" || q.wantsPage()
	switch {
	case q.kind() == formSubmission && q.withholdsTicket():
		return "another site's form has no cookie; if it is a payment's return, add it to --open"
	case q.kind() == background && otherOrigin && !q.fromStorefront:
		return "a script on another origin sent it; add --storefront " + origin.Scheme + "://" + origin.Host
	case q.isHealthCheck() && q.forwarded:
		return "a balancer's check; point it at " + healthRoute
	case q.isHealthCheck():
	case !fromBrowser && !q.isSafe():
		return "a program sent it; add a webhook to --open, or make an app retry on 429 with its ticket"
	}
	return ""
}
