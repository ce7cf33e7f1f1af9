package gate

import (
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// consequences are what a queue does to a client that is not admitted.
var consequences = map[requestKind]string{
	pageLoad:       "would queue",
	formSubmission: "would refuse a form",
	background:     "would refuse",
}

// observe reports what a queue would do to a protected request, and warns if waiting would not help its sender.
func (q *request) observe() {
	if q.isAsset() {
		q.entrance.requestLog.log(q, slog.LevelInfo, "would refuse assets", []string{"request", q.method + " " + assetGroup(q.url), "host", q.hostname()})
		return
	}
	q.entrance.requestLog.info(q, consequences[q.kind()])
	if cause := q.failureInQueue(); cause != "" {
		q.entrance.requestLog.warn(q, "would fail in a queue", "cause", cause)
	}
}

// failureInQueue returns why q would come without the ticket of an admitted buyer, and what to do, or "".
func (q *request) failureInQueue() string {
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
	case !fromBrowser && (!q.isSafe() || q.url.RawQuery != ""): // some providers call back with a GET
		return "a program sent it; add a webhook to --open, or make an app retry on 429 with its ticket"
	}
	return ""
}

// assetGroup returns the top directory of an asset, or outside any, its extension. A line for each file would bury the webhooks.
func assetGroup(u *url.URL) string {
	top, _, inDirectory := strings.Cut(strings.TrimPrefix(u.EscapedPath(), "/"), "/")
	switch {
	case inDirectory:
		return "/" + top + "/*"
	case path.Ext(top) != "":
		return "/*" + path.Ext(top)
	}
	return "/" + top
}

// noteRefusal shows the operator of a live gate a webhook that is missing from the open list.
func (q *request) noteRefusal() {
	if !q.hasTicket() && !q.isSafe() && q.method != http.MethodOptions {
		q.entrance.requestLog.warnSampled(q, "refused a request without a ticket; if it is a webhook or a payment's return, add it to --open")
	}
}

const maxLoggedParameters = 10

var (
	parameterName = regexp.MustCompile(`^[\w.%\[\]-]{1,40}$`)
	// A parameter without a value may be a token, so it is logged only if it looks like words.
	bareParameterName = regexp.MustCompile(`^[a-z_-]{1,24}$`)
)

// parameterNames lists the names in a raw query as they were sent, and never a value. A * stands for what may not be a name.
func parameterNames(query string) string {
	var names []string
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		form := parameterName
		if strings.Trim(value, "=") == "" { // base64 ends in =
			form = bareParameterName
		}
		if !form.MatchString(name) {
			name = "*"
		}
		if parameter == "" || slices.Contains(names, name) {
			continue
		}
		if len(names) == maxLoggedParameters {
			names = append(names, "...")
			break
		}
		names = append(names, name)
	}
	return strings.Join(names, ",")
}
