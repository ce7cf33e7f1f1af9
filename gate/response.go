package gate

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

const (
	// stateHeader marks the gate's own responses, and says what they mean. Besides a place's state, it may be:
	//
	//   - refused: the request has not reached the shop, and may be repeated
	//   - redirect: to one of the gate's routes, or to the shop
	//   - invalid: no browser or correctly configured proxy sends this request
	//   - open, private: a forward-auth check has passed
	//   - healthy, stopping: the result of a health check
	//   - script, texts, peek, echo: the response of that route
	stateHeader   = "Ticketing-Gate"
	stateRefused  = "refused"
	stateRedirect = "redirect"
	// methodHeader names the method of a refused request, for a script that cannot see whether it was redirected.
	// With locationHeader, it names the method with which to follow that.
	methodHeader   = "Ticketing-Method"
	maxMethodBytes = 32

	// retryAfterSeconds is the advice to a refused request that has no place in the queue.
	retryAfterSeconds = 5
	// discardTimeout bounds how long net/http reads the body of a refused request, so that the client sees the response.
	discardTimeout = 2 * time.Second

	jsonType   = "application/json"
	htmlType   = "text/html; charset=utf-8"
	scriptType = "text/javascript; charset=utf-8"
)

// write sends every response that is not the shop's.
func (q *request) write(status int, state, contentType string, body []byte) {
	q.w.Header().Set("Cache-Control", neverStore)
	q.send(status, state, contentType, body)
}

// send is write for a caller that has set Cache-Control.
func (q *request) send(status int, state, contentType string, body []byte) {
	q.drainBody()
	q.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	q.sendHeader(status, state, contentType)
	_, _ = q.w.Write(body) // the client has left
}

func (q *request) sendHeader(status int, state, contentType string) {
	header := q.w.Header()
	header.Set(stateHeader, state)
	if contentType != "" {
		header.Set("Content-Type", contentType)
	}
	q.addTicket(header)
	if upload := q.body(); upload != nil && !upload.complete.Load() {
		header.Set("Connection", "close") // otherwise net/http waits for the body before it responds
		upload.discard()
	}
	if q.endsConnection() {
		header.Set("Connection", "close")
	}
	q.w.WriteHeader(status)
}

func (q *request) writeJSON(status int, state string, value any) {
	body, _ := json.Marshal(value) // cannot fail
	q.write(status, state, jsonType, body)
}

func (q *request) writePlace(status int, p queue.Place) { q.writeJSON(status, p.State, p) }

func (q *request) writeProblem(status int, state, detail string) {
	q.writeJSON(status, state, map[string]string{"state": state, "detail": detail})
}

func (q *request) writeHealthy() {
	q.entrance.metrics.health.Inc()
	if q.entrance.isLeaving() {
		q.write(http.StatusServiceUnavailable, "stopping", "text/plain", []byte("stopping\n"))
		return
	}
	q.write(http.StatusOK, "healthy", "text/plain", []byte("ok\n"))
}

// reject responds to a request that no browser or correctly configured proxy sends.
func (q *request) reject(status int, detail string) {
	q.entrance.metrics.invalid.Inc()
	q.writeProblem(status, "invalid", detail)
}

// tooMany refuses a request for a reason other than the queue.
func (q *request) tooMany(detail string) {
	q.inviteRetry(retryAfterSeconds)
	q.writeProblem(http.StatusTooManyRequests, stateRefused, detail)
}

// refusal tells a program its place, and where a person can wait.
type refusal struct {
	State       string      `json:"state"`
	Detail      string      `json:"detail"`
	Place       queue.Place `json:"place"`
	WaitingPage string      `json:"waiting_page"`
}

func (q *request) writeRefusal() {
	header := q.w.Header()
	back := q.referringPage()
	if q.method == http.MethodGet {
		q.refreshTo(via(waitRoute, q.url.RequestURI()))
		if q.r.Header.Get("Hx-Boosted") != "" {
			back = q.url.RequestURI()
		}
	}
	page := via(waitRoute, back)
	if q.isForm() {
		page = via(unsentRoute, back)
	}
	if q.r.Header.Get("Hx-Request") != "" && !q.isPrefetch() {
		header.Set("Hx-Redirect", page)
	}
	pause := cmp.Or(q.place.PollAfter, retryAfterSeconds)
	if q.place.State == queue.StateAdmitted {
		pause = 1
	}
	q.inviteRetry(pause)
	q.nameCause()
	q.writeJSON(http.StatusTooManyRequests, stateRefused, refusal{
		State: stateRefused, Place: q.place, WaitingPage: page,
		Detail: "this site has a waiting room; to keep your place, retry with the cookie or the " + ticketHeader + " header",
	})
}

// inviteRetry is only for a request that has not reached the shop.
func (q *request) inviteRetry(seconds int) {
	q.allowReading()
	q.setRetryAfter(seconds)
	q.w.Header().Set(methodHeader, q.method[:min(len(q.method), maxMethodBytes)])
}

func (q *request) setRetryAfter(seconds int) { q.w.Header().Set("Retry-After", strconv.Itoa(seconds)) }
