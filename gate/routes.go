package gate

import (
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/gate/codes"
	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/page"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/script"
)

// The gate's own routes. The manual leaves out those that only gate.js and the proxy files use:
//
//   - POST enter?to=URI sets the cookie from the form field ticket, if that is admitted and comes
//     from a storefront, and redirects.
//   - GET peek?method=M&to=URI says whether that request is open, and whether the sender is
//     admitted. It never joins.
//   - check decides about the request in X-Forwarded-Method and X-Forwarded-Uri. A 200 lets it pass,
//     and anything else goes to the client. With ?nginx, a refusal is a bare 401, whose response the
//     proxy fetches from refuse.
const (
	ownPrefix   = "/.gate/"
	enterRoute  = ownPrefix + "enter"  // tests that the browser returns the cookie, or takes a storefront's ticket
	unsentRoute = ownPrefix + "unsent" // the waiting page after a refused form
	waitRoute   = ownPrefix + "wait"   // the waiting page, for a client whose request could not show it
	pollRoute   = ownPrefix + "poll"
	codeRoute   = codes.FormPath // the form, and where a code is sent
	scriptRoute = ownPrefix + "gate.js"
	textsRoute  = ownPrefix + "texts"
	peekRoute   = ownPrefix + "peek" // whether a request would pass
	healthRoute = ownPrefix + "health"
	checkRoute  = ownPrefix + "check"  // forward-auth
	refuseRoute = ownPrefix + "refuse" // the response that belongs to a failed check, for nginx
)

func serveOwn(k keeper, q *request) {
	switch q.url.Path {
	case pollRoute:
		servePoll(k, q)
	case codeRoute:
		serveCode(k, q)
	case enterRoute:
		k.serveEnter(q)
	case unsentRoute, waitRoute:
		k.serveWait(q)
	case scriptRoute:
		q.write(http.StatusOK, "script", scriptType, script.Source)
	case textsRoute:
		q.serveTexts()
	case peekRoute:
		servePeek(k, q)
	case healthRoute:
		q.writeHealthy()
	case checkRoute:
		serveCheck(k, q)
	case refuseRoute:
		serveRefusal(k, q)
	default:
		if strings.HasPrefix(q.url.Path, echo.Dir) {
			serveEcho(k, q)
			return
		}
		if found := page.ScriptAt(q.url.Path); found != nil {
			q.servePageScript(found)
			return
		}
		q.reject(http.StatusNotFound, "no such route")
	}
}

// pollInquiries are the queries of a poll. Any other makes a short one.
var pollInquiries = map[string]queue.Inquiry{"wait": queue.LongPoll, "rejoin": queue.Rejoin}

// servePoll takes only POST, with which other sites cannot send the cookie.
func servePoll(k keeper, q *request) {
	if q.fromStorefront {
		q.allowReading()
	}
	switch {
	case q.method != http.MethodPost:
		q.w.Header().Set("Allow", http.MethodPost)
		q.reject(http.StatusMethodNotAllowed, "a poll is a POST")
	case q.hasBody():
		q.reject(http.StatusRequestEntityTooLarge, "a poll has no body")
	default:
		k.answerPoll(q)
	}
}

func (r *room) answerPoll(q *request) {
	switch {
	case r.queue.NeedsCodes() && !q.hasTicket() && q.url.RawQuery != "ticket":
		r.metrics.poll.Inc()
		q.writePlace(http.StatusOK, r.locate(q, queue.Peek))
	case q.fromStorefront && !q.hasTicket():
		q.issueNew()
		q.writePlace(http.StatusOK, queue.Unjoined())
	case q.url.RawQuery == "ticket" && q.hasTicket(): // lets a script share the cookie's place, and does not join
		q.issued = true
		q.writePlace(http.StatusOK, queue.Unjoined())
	case !q.hasTicket():
		r.metrics.invalid.Inc()
		p := queue.Place{State: queue.StateCookies}
		if q.jar.HasForeign() {
			p = queue.Place{State: queue.StateLost, Ended: queue.CauseUnknown}
		}
		q.writePlace(http.StatusForbidden, p)
	default:
		r.metrics.poll.Inc()
		p := r.locate(q, pollInquiries[q.url.RawQuery])
		q.issued = p.State != queue.StateLost // renews the cookie, which a long countdown would outlast
		q.writePlace(http.StatusOK, p)
	}
}

func (r *room) serveEnter(q *request) {
	if q.method == http.MethodPost {
		r.takeHandover(q)
		q.sendToDestination()
		return
	}
	next := q.destination().RequestURI()
	if !q.hasTicket() {
		q.writePage(http.StatusTooManyRequests, page.Content{Place: queue.Place{State: queue.StateCookies}, Next: next})
		return
	}
	q.redirect(http.StatusFound, next)
}

// serveWait takes any GET of waitRoute, because apps and service workers open it without a browser's headers.
func (r *room) serveWait(q *request) {
	opensWaitRoute := q.url.Path == waitRoute && q.method == http.MethodGet && !q.isPrefetch()
	if q.kind() != pageLoad && !opensWaitRoute {
		r.metrics.refused.Inc()
		q.tooMany("open this page in a browser")
		return
	}
	r.useVisit(q)
	r.navigate(q, q.destination(), q.url.Path == unsentRoute)
}

// prospect says why a request for a URL would pass.
type prospect struct {
	Open     bool `json:"open"` // it needs no ticket
	Admitted bool `json:"admitted"`
	Cookie   bool `json:"cookie"` // the browser sends a valid one
}

// servePeek never joins. The script asks before it lets one write overtake another, or leaves out the ticket's header.
func servePeek(k keeper, q *request) {
	answer := k.answerPeek(q)
	if q.fromStorefront {
		q.allowReading()
	}
	q.writeJSON(http.StatusOK, "peek", answer)
}

func (r *room) answerPeek(q *request) prospect {
	r.useVisit(q)
	target := q.destination()
	_, open := r.paths.Opening(q.url.Query().Get("method"), target)
	return prospect{Open: open && !r.paths.IsDone(target), Admitted: q.admitted, Cookie: q.jar.Valid}
}
