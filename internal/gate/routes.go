package gate

import (
	"net/http"
	"net/url"
	"strings"
)

func (g *Gate) serveOwn(q *request) {
	switch q.url.Path {
	case pollRoute:
		g.servePoll(q)
	case enterRoute:
		g.serveEnter(q)
	case unsentRoute:
		g.serveUnsent(q)
	case checkRoute:
		g.serveCheck(q)
	case refuseRoute:
		g.serveRefusal(q)
	default:
		q.reject(http.StatusNotFound, "no such route")
	}
}

// servePoll takes only POST, with which other sites cannot send the cookie.
func (g *Gate) servePoll(q *request) {
	switch {
	case q.method != http.MethodPost:
		q.w.Header().Set("Allow", http.MethodPost)
		q.reject(http.StatusMethodNotAllowed, "a poll is a POST")
	case q.hasBody():
		q.reject(http.StatusRequestEntityTooLarge, "a poll has no body")
	case g.cfg.Mode != Enforce: // lets in the pages that an earlier gate served
		q.writePlace(http.StatusOK, place{State: stateAdmitted})
	case q.cookie == noCookie:
		g.metrics.invalid.Inc()
		q.writePlace(http.StatusForbidden, place{State: stateCookies})
	case q.cookie == invalidCookie:
		g.metrics.invalid.Inc()
		q.writePlace(http.StatusForbidden, place{State: stateLost, Ended: causeUnknown})
	default:
		g.metrics.poll.Inc()
		how := shortPoll
		if q.url.RawQuery == "wait" {
			how = longPoll
		}
		q.writePlace(http.StatusOK, g.locate(q, how))
	}
}

func (g *Gate) serveEnter(q *request) {
	next := q.destination().RequestURI()
	if q.cookie != validCookie && g.cfg.Mode == Enforce {
		g.pages.write(q, http.StatusForbidden, view{Place: place{State: stateCookies}, Next: next})
		return
	}
	q.redirect(http.StatusFound, next)
}

func (g *Gate) serveUnsent(q *request) {
	switch {
	case g.cfg.Mode != Enforce:
		q.redirect(http.StatusFound, q.destination().RequestURI())
	case q.kind() != pageLoad:
		g.metrics.refused.Inc()
		q.tooMany("open this page in a browser")
	default:
		if q.visitor.wasAdmitted() {
			q.admitted, _ = g.room.visits.use(q.visitor)
		}
		g.navigate(q, q.destination(), true)
	}
}

// serveCheck answers a front proxy. nginx can relay no refusal but a bare 401, and fetches the response from refuseRoute.
func (g *Gate) serveCheck(q *request) {
	statusOnly := q.url.RawQuery == "nginx"
	problem := q.becomeForwarded()
	verdict := refuse
	if problem == "" {
		verdict = g.decide(q)
	}
	switch {
	case verdict != refuse:
		q.write(http.StatusOK, string(verdict), "", nil)
	case statusOnly:
		q.write(http.StatusUnauthorized, string(verdict), "", nil)
	case problem != "":
		q.reject(http.StatusBadRequest, problem)
	default:
		g.refuse(q)
	}
}

// serveRefusal does not decide again, because nginx would show the empty response of a pass to the buyer.
func (g *Gate) serveRefusal(q *request) {
	problem := q.becomeForwarded()
	switch {
	case problem != "":
		q.reject(http.StatusBadRequest, problem)
	case g.cfg.Mode != Enforce:
		q.tooMany("try again")
	default:
		g.refuse(q)
	}
}

// becomeForwarded makes q stand for the request that a front proxy asks about, or says why it cannot.
func (q *request) becomeForwarded() (problem string) {
	method, uri := q.r.Header.Get("X-Forwarded-Method"), q.r.Header.Get("X-Forwarded-Uri")
	if method == "" || uri == "" {
		return "the front proxy must send X-Forwarded-Method and X-Forwarded-Uri"
	}
	u, err := url.ParseRequestURI(uri)
	if err != nil || !wellFormed(uri, u) {
		return "malformed request target"
	}
	if strings.HasPrefix(u.Path, ownPrefix) {
		return "the front proxy must send " + ownPrefix + " to the gate, without a check"
	}
	q.method, q.url = method, u
	return ""
}
