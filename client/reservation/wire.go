package reservation

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

type requestBody struct {
	Keys      []string `json:"keys,omitempty"`
	Semaphore string   `json:"semaphore,omitempty"`
	Queue     *bool    `json:"queue,omitempty"`
	Lease     int64    `json:"lease_seconds,omitempty"`
	Idle      int64    `json:"idle_seconds,omitempty"`
	Claim     int64    `json:"claim_seconds,omitempty"`
}

type responseBody struct {
	Serial    string    `json:"serial"`
	State     State     `json:"state"`
	Keys      []string  `json:"keys"`
	Semaphore string    `json:"semaphore"`
	Token     uint64    `json:"token,string"`
	ExpiresIn float64   `json:"expires_in_seconds"`
	Ahead     *int      `json:"ahead"`
	ETA       *float64  `json:"eta_seconds"`
	PollAfter float64   `json:"poll_after_seconds"`
	Blocked   string    `json:"blocked"`
	OpenAt    time.Time `json:"open_at"`

	ended Cause // from a later response
}

// seconds rounds away from zero, so that no duration but zero selects the default.
func seconds(d time.Duration) int64 {
	return int64(math.Copysign(math.Ceil(d.Abs().Seconds()), float64(d)))
}

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// complete reports whether the body describes a reservation. Any JSON object decodes without an error.
func (b *responseBody) complete() bool { return b.Serial != "" && b.State != "" }

type lookupBody struct {
	Keys map[string]KeyState `json:"keys"`
}

func (b *lookupBody) complete() bool { return b.Keys != nil }

// result is the body of a successful response.
type result interface{ complete() bool }

// errTruncated reports a body that ended early. HTTP cannot detect that if a proxy delimits it by closing the connection.
var errTruncated = errors.New("truncated response")

// decode stores a successful response in into, or returns its error. If into is nil, any body will do.
func decode(resp *http.Response, body []byte, into result) error {
	if resp.StatusCode/100 != 2 {
		return responseError(resp, body)
	}
	if into == nil {
		return nil
	}
	if strings.Contains(resp.Header.Get("Content-Type"), "json") && !json.Valid(body) {
		return errTruncated
	}
	err := json.Unmarshal(body, into)
	if err != nil || !into.complete() {
		return &Error{Status: resp.StatusCode}
	}
	return nil
}

func responseError(resp *http.Response, body []byte) *Error {
	var problem struct {
		Code, Detail, Reason string
		Keys                 []string
		Ended                Cause
		Errors               []struct{ Location, Message string }
	}
	_ = json.Unmarshal(body, &problem) // a proxy's error page leaves it empty
	e := &Error{Status: resp.StatusCode, Code: problem.Code, Detail: problem.Detail, Keys: problem.Keys, Reason: problem.Reason, Ended: problem.Ended}
	for _, field := range problem.Errors {
		if !strings.Contains(problem.Detail, field.Message) {
			e.Detail += fmt.Sprintf("; %s: %s", field.Location, field.Message)
		}
	}
	if after, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil {
		e.RetryAfter = time.Duration(after) * time.Second
	}
	return e
}
