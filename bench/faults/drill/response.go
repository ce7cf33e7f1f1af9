package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// transientCodes are the errors that any correct request can get during a drill.
var transientCodes = []string{"closed", "no_leader", "upgrading", "unknown_semaphore", "busy", "timeout"}

// response is an HTTP response, or one element of the response to a batch.
type response struct {
	status int
	ended  history.Cause // the header Ticketing-Ended
	body   []byte
}

// readResponse reads and closes the body.
func readResponse(resp *http.Response) (response, error) {
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	return response{resp.StatusCode, history.Cause(resp.Header.Get("Ticketing-Ended")), body}, err
}

// describe fills in what the response says about q. It records a response that no correct server gives as a stray.
func (r response) describe(q *history.Request, rec *history.Recorder) {
	var body struct {
		Code      string
		State     history.State
		Ended     history.Cause
		Keys      []string
		Serial    uint64  `json:"serial,string"`
		Token     uint64  `json:"token,string"`
		PollAfter float64 `json:"poll_after_seconds"`
		ExpiresIn float64 `json:"expires_in_seconds"`
	}
	malformed := json.Unmarshal(r.body, &body)
	switch {
	case slices.Contains(transientCodes, body.Code):
	case r.status == http.StatusNoContent:
		q.State, q.Cause = history.Ended, r.ended
	case body.Code == "not_found":
		q.State, q.Cause = history.Ended, body.Ended
	case body.Code == "unavailable" && q.Verb == history.Patch:
		q.State = history.Rejected
	case malformed == nil && (r.status == http.StatusOK || r.status == http.StatusAccepted):
		q.State, q.Serial, q.Token, q.Keys = body.State, body.Serial, body.Token, body.Keys
		q.PollAfter, q.ExpiresIn = seconds(body.PollAfter), seconds(body.ExpiresIn)
	default:
		rec.Stray(fmt.Sprintf("%v: %d %s", q, r.status, r.body))
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
