package gate

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/paths"
)

// preflightHeader marks a passed check whose request the front proxy should send to the gate instead of the shop.
const preflightHeader = "Ticketing-Preflight"

// What a passed check reports. With statePrivate, the proxy must mark the shop's response as private.
const (
	stateOpen    = "open"
	statePrivate = "private"
)

func isForwardAuth(path string) bool { return path == checkRoute || path == refuseRoute }

// serveCheck answers a front proxy. nginx can relay no refusal but a bare 401, and fetches the response from refuseRoute.
func serveCheck(k keeper, q *request) {
	statusOnly := q.url.RawQuery == "nginx"
	problem := q.becomeForwarded()
	preflight := q.isStorefrontPreflight()
	verdict := refuse
	if problem == "" && !preflight {
		verdict = k.decide(q)
	}
	if verdict != refuse || preflight { // a proxy that ignores preflightHeader sends the preflight to the shop
		q.reportEntry(verdict)
	}
	switch {
	case verdict == passOpen:
		q.write(http.StatusOK, stateOpen, "", nil)
	case verdict != refuse:
		q.write(http.StatusOK, statePrivate, "", nil)
	case statusOnly:
		q.write(http.StatusUnauthorized, stateRefused, "", nil)
	case problem != "":
		q.reject(http.StatusBadRequest, problem)
	case preflight: // other proxies relay no successful response
		q.w.Header().Set(preflightHeader, "true")
		q.write(http.StatusOK, statePrivate, "", nil)
	default:
		k.refuse(q)
	}
}

// reportEntry gives the front proxy the headers for the shop. A signature must reach no client. So a gate with a shop gives none,
// because its proxy passes checkRoute on like any other route.
func (q *request) reportEntry(v verdict) {
	entry := q.entry(v)
	q.w.Header().Set(entryHeader, entry)
	if q.entrance.shop == nil {
		q.setSignature(q.w.Header(), entry)
	}
}

// serveRefusal does not decide again, because nginx would show the empty response of a pass to the buyer.
func serveRefusal(k keeper, q *request) {
	problem := q.becomeForwarded()
	switch {
	case problem != "":
		q.reject(http.StatusBadRequest, problem)
	case q.isStorefrontPreflight():
		q.allowPreflight()
	default:
		k.refuse(q)
	}
}

// becomeForwarded makes q stand for the request that a front proxy asks about, or says why it cannot.
func (q *request) becomeForwarded() (problem string) {
	method, uri := q.r.Header.Get("X-Forwarded-Method"), q.r.Header.Get("X-Forwarded-Uri")
	if method == "" || uri == "" {
		return "the front proxy must send X-Forwarded-Method and X-Forwarded-Uri"
	}
	u, err := url.ParseRequestURI(uri)
	if err != nil || !paths.WellFormed(uri, u) {
		return "malformed request target"
	}
	if strings.HasPrefix(u.Path, ownPrefix) {
		return "the front proxy must send " + ownPrefix + " to the gate, without a check"
	}
	if touchesEntry(q.r.Header) { // a proxy that is not configured to replace the header would pass it on
		return "only the gate may set " + entryHeader
	}
	q.method, q.url, q.forwarded = method, u, true
	return ""
}
