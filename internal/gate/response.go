package gate

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"
)

const (
	// stateHeader marks the gate's own responses, and says what they mean.
	stateHeader = "Ticketing-Gate"
	// retryAfter is the advice to a refused request that has no place in the queue.
	retryAfter = 5 * time.Second
	// writeTimeout bounds how long a client may take to read one of the gate's own responses.
	writeTimeout = 10 * time.Second
	// discardTimeout bounds how long net/http reads the body of a refused request, so that the client sees the response.
	discardTimeout = 2 * time.Second

	jsonType = "application/json"
)

// write sends every response that is not the shop's.
func (q *request) write(status int, state, contentType string, body []byte) {
	header := q.w.Header()
	header.Set(stateHeader, state)
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	if contentType != "" {
		header.Set("Content-Type", contentType)
	}
	conn := http.NewResponseController(q.w)
	_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // net/http clears it after the response
	if q.hasBody() {
		header.Set("Connection", "close") // otherwise net/http waits for the body before it responds
		_ = conn.SetReadDeadline(time.Now().Add(discardTimeout))
	}
	q.w.WriteHeader(status)
	_, _ = q.w.Write(body) // the client has left
}

func (q *request) redirect(status int, uri string) {
	q.w.Header().Set("Location", localURI(uri))
	q.write(status, "redirect", "", nil)
}

func (q *request) writePlace(status int, p place) {
	body, _ := json.Marshal(p) // cannot fail
	q.write(status, p.State, jsonType, body)
}

// reject responds to a request that no browser or correctly configured proxy sends.
func (q *request) reject(status int, detail string) {
	q.metrics.invalid.Inc()
	q.writeProblem(status, "invalid", detail)
}

// tooMany refuses a request whose response no person reads.
func (q *request) tooMany(detail string) {
	q.w.Header().Set("Access-Control-Allow-Origin", "*")
	q.w.Header().Set("Access-Control-Expose-Headers", "Retry-After")
	q.setRetryAfter(wholeSeconds(retryAfter))
	q.writeProblem(http.StatusTooManyRequests, string(refuse), detail)
}

func (q *request) writeProblem(status int, state, detail string) {
	body, _ := json.Marshal(map[string]string{"state": state, "detail": detail}) // cannot fail
	q.write(status, state, jsonType, body)
}

func (q *request) setRetryAfter(seconds int) { q.w.Header().Set("Retry-After", strconv.Itoa(seconds)) }

// wholeSeconds rounds up.
func wholeSeconds(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
