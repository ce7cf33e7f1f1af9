package gate

import (
	"log/slog"
	"net/http"
	"net/url"

	"github.com/ticketing-go/ticketing/gate/internal/page"
	"github.com/ticketing-go/ticketing/gate/internal/paths"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// verdict is the decision about a request for the shop.
type verdict int

const (
	refuse       verdict = iota
	answerHealth         // a balancer's check, which the gate answers itself
	passOpen
	passAdmitted
	passGuest
)

// decide applies the rule of entry: every client gets a ticket, every request with a ticket stands in the queue, and while nobody
// waits, a few pass without one. An admitted buyer or an open path waits for the server for firstCheckWait at most.
func (r *room) decide(q *request) verdict {
	r.useVisit(q)
	switch {
	case q.isOpen():
		r.metrics.open.Inc()
		return passOpen
	case q.admitted:
	case q.isPrefetch():
		return refuse
	case q.isHealthCheck() && !q.forwarded: // a 200 would let a forward-auth request pass
		return answerHealth
	case r.admitGuest(q):
		r.metrics.crawler.Inc()
		return passGuest
	case q.hasTicket():
		r.enqueue(q)
	}
	if !q.admitted {
		return refuse
	}
	r.metrics.admitted.Inc()
	q.issueIfChanged()
	return passAdmitted
}

// useVisit records whether the request belongs to a running visit, which it renews. A forward-auth check of the thank-you URL
// ends the visit, because the gate will not see the shop's response.
func (r *room) useVisit(q *request) {
	if !q.hasTicket() || r.admitStaff(q) {
		return
	}
	q.visitor = r.queue.Recall(q.visitor)
	if !q.visitor.WasAdmitted() {
		return
	}
	if q.forwarded && q.asksForThanks() {
		r.queue.Finish(q.visitor)
	}
	q.admitted = r.queue.Use(q.visitor, !q.isSafe())
}

// admitStaff reports whether q has the ticket of a staff code, which needs neither a permit nor the server.
func (r *room) admitStaff(q *request) bool {
	if !r.queue.IsStaff(q.visitor) {
		return false
	}
	q.staff, q.admitted = true, true
	r.requestLog.log(q, slog.LevelInfo, "a staff code is in use", []string{"reference", q.visitor.Reference(), "client", q.clientNetwork().String()})
	return true
}

// openPattern returns the number of the pattern by which q's method and URL need no admission.
func (q *request) openPattern() (pattern int, open bool) {
	pattern, open = q.entrance.paths.Opening(q.method, q.url)
	if !open && q.isRobotsFile() {
		return paths.Robots, true
	}
	return pattern, open
}

// isOpen reports whether q needs no admission, and records the pattern that says so.
func (q *request) isOpen() bool {
	pattern, open := q.openPattern()
	if !open {
		return false
	}
	header := q.entrance.paths.ClosingHeader(q.method, q.url, q.r.Header)
	if q.mode == Enforce && q.isTunnel() { // only in a forward-auth check, which cannot remove it
		header = "Upgrade"
	}
	if header != "" && !q.admitted {
		q.entrance.requestLog.warn(q, "a header keeps an open path closed", "header", header)
	}
	q.pattern = pattern
	return header == ""
}

// enqueue joins or polls for a request that has a ticket, and sets q.admitted if it may pass.
func (r *room) enqueue(q *request) {
	switch {
	case r.inquiryOf(q) == queue.Peek:
		q.place = r.locate(q, queue.Peek)
	case q.isForm() && q.visitor.WasAdmitted():
		// It may repeat an order of the visit that has ended, which the shop could not match. The page that says so joins.
	case q.kind() != pageLoad:
		r.hold(q)
	case !fitsInHeader(q.url.RequestURI()): // navigate would have to redirect to it
		q.place = r.locate(q, queue.Rejoin)
	}
}

// refuse responds to a request for the shop that may not pass.
func (r *room) refuse(q *request) {
	q.noteRefusal()
	switch q.kind() {
	case pageLoad:
		r.navigate(q, q.url, false)
	case formSubmission:
		r.metrics.unsent.Inc()
		back := q.referringPage()
		if r.paths.IsDone(q.url) {
			back = q.url.RequestURI()
		}
		q.redirect(http.StatusSeeOther, via(unsentRoute, back))
	default:
		r.metrics.refused.Inc()
		r.refuseProgram(q)
	}
}

// refuseProgram responds to a request whose response no person reads.
func (r *room) refuseProgram(q *request) {
	switch {
	case q.place.State != "":
	case q.isPrefetch():
		q.place = queue.Place{State: queue.StateWaiting}
	case !q.hasTicket() && !r.queue.NeedsCodes():
		q.issueNew()
		q.place = r.queue.Newcomer()
	default: // nginx asks a second time, for the response
		q.place = r.locate(q, r.inquiryOf(q))
	}
	q.issueIfChanged()
	q.writeRefusal()
}

func (r *room) inquiryOf(q *request) queue.Inquiry {
	if r.paths.IsDone(q.url) || q.method == http.MethodHead {
		return queue.Peek
	}
	return queue.Retry
}

// navigate takes a browser to the page at target, by way of the queue. unsent tells it first that its form was not sent.
func (r *room) navigate(q *request, target *url.URL, unsent bool) {
	r.metrics.navigation.Inc()
	content := page.Content{Next: localURI(target.RequestURI()), Unsent: unsent}
	switch {
	case r.paths.IsDone(target) && !q.admitted && !q.withholdsTicket() && !q.resumesThanks():
		content.Resume = resumeLink(content.Next, unsent)
		content.Place, content.Next = queue.Place{State: queue.StateDone}, "/"
	case q.withholdsTicket(): // a load that the frame starts itself has the cookie
		q.refreshTo(via(enterRoute, q.url.RequestURI()))
		q.write(http.StatusTooManyRequests, stateRedirect, htmlType, nil)
		return
	case !q.hasTicket() && !r.queue.NeedsCodes():
		q.issueNew()
		if enter := viaExactly(enterRoute, q.url.RequestURI()); fitsInHeader(enter) {
			q.redirect(http.StatusFound, enter)
			return
		}
		content.Place = queue.Unjoined() // the page's first poll tests the cookie instead
	case q.place.State != "":
		content.Place = q.place
	default:
		content.Place = r.locate(q, queue.Rejoin)
	}
	q.issueIfChanged()

	status := http.StatusTooManyRequests
	switch {
	case content.Place.State != queue.StateAdmitted, unsent:
	case q.url.Path == waitRoute: // a service worker that follows a redirect cannot show its result
		if fitsInHeader(content.Next) { // otherwise the page's link leads on
			q.refreshTo(content.Next)
		}
		status = http.StatusOK
	case fitsInHeader(content.Next):
		q.redirect(http.StatusFound, content.Next)
		return
	default:
		q.w.Header().Set("Refresh", "0")
	}
	q.writePage(status, content)
}

// locate finds the client's place, for which it may join the queue, and updates q to match.
func (r *room) locate(q *request, how queue.Inquiry) (p queue.Place) {
	p, q.visitor = r.queue.Locate(q.r.Context(), q.visitor, how, q.placesNetwork())
	if p.State == queue.StateAdmitted {
		r.useVisit(q)
	}
	return p
}
