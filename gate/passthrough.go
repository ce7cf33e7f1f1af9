package gate

import (
	"context"
	"net/http"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/paths"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// passThrough is the keeper that refuses nobody, with --off or --observe and between sales. It reads
// no ticket, and sends the pages that a room has served on to the shop.
type passThrough struct {
	*entrance
	mode Mode // Off or Observe
}

// ServeHTTP implements http.Handler.
func (p *passThrough) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.serve(p, p.newRequest(w, r, p.mode))
}

func (*passThrough) start(context.Context) (stop func()) { return func() {} }

func (p *passThrough) decide(q *request) verdict {
	if p.mode == Observe && !q.isOpen() {
		p.metrics.observed.Inc()
		q.observe()
	} else {
		p.metrics.open.Inc()
	}
	return passOpen
}

// refuse answers nginx, whose check has failed at a room.
func (*passThrough) refuse(q *request) { q.tooMany("try again") }

func (*passThrough) answerPoll(q *request) {
	q.writePlace(http.StatusOK, queue.Place{State: queue.StateAdmitted})
}

func (*passThrough) answerPeek(*request) prospect { return prospect{Open: true, Admitted: true} }

func (*passThrough) answerEcho(q *request, reply echo.Reply) {
	q.writeJSON(http.StatusOK, stateEcho, reply)
}

func (*passThrough) showCodeForm(q *request) { q.leaveCodeForm() }

func (p *passThrough) takeCode(q *request, _ string) {
	if q.wantsPage() {
		q.leaveCodeForm()
		return
	}
	p.answerPoll(q)
}

func (p *passThrough) serveEnter(q *request) {
	if q.method == http.MethodPost {
		q.sendToDestination()
		return
	}
	p.serveWait(q)
}

func (*passThrough) serveWait(q *request) { q.redirect(http.StatusFound, q.destination().RequestURI()) }

// outside is the keeper of the paths that belong to no room, while a room is on. It refuses nobody
// either, but a sale is running: its requests count as open ones, and the shop can end visits.
type outside struct{ *passThrough }

// ServeHTTP implements http.Handler.
func (o outside) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.serve(o, o.newRequest(w, r, Enforce))
}

func (o outside) decide(q *request) verdict {
	pattern, _ := q.openPattern()
	q.pattern = max(pattern, paths.Unprotected)
	o.metrics.open.Inc()
	return passOpen
}
