package crowd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// maxResponseBytes bounds what is read of one response.
const maxResponseBytes = 1 << 20

// ErrRefused is a response that no retry would change, such as a wrong token or a full server.
var ErrRefused = errors.New("the request was refused")

// API is a Room that uses the HTTP API, as a shop's backend does for its buyers. It never asks for a LongPoll.
type API struct {
	Client    *http.Client // its timeout bounds each request
	URLs      []string     // of the members, such as http://127.0.0.1:5226; requests rotate among them
	Token     string
	Semaphore string

	Lease, Idle, Claim time.Duration // rounded up to seconds; 0: the server's default

	sent atomic.Uint64
}

// ID returns the ID of a buyer's reservation.
func (a *API) ID(buyer int) string { return a.Semaphore + "-" + strconv.Itoa(buyer) }

// Ask implements Room. A Release without a serial ends whatever reservation the buyer has.
func (a *API) Ask(ctx context.Context, q Request) (Reply, error) {
	request, err := a.request(ctx, q)
	if err != nil {
		return Reply{}, err
	}
	response, body, err := send(a.Client, request)
	if err != nil {
		return Reply{Problem: err.Error()}, nil
	}
	return readAPI(response, body)
}

func (a *API) request(ctx context.Context, q Request) (*http.Request, error) {
	member := a.URLs[a.sent.Add(1)%uint64(len(a.URLs))]
	method, target, body := http.MethodDelete, member+"/v1/reservations/"+url.PathEscape(a.ID(q.Buyer)), ""
	switch q.Verb {
	case Join:
		whole := func(d time.Duration) int { return int(math.Ceil(d.Seconds())) }
		text, err := json.Marshal(struct {
			Semaphore string `json:"semaphore"`
			Lease     int    `json:"lease_seconds,omitempty"`
			Idle      int    `json:"idle_seconds,omitempty"`
			Claim     int    `json:"claim_seconds,omitempty"`
		}{a.Semaphore, whole(a.Lease), whole(a.Idle), whole(a.Claim)})
		if err != nil {
			return nil, err
		}
		method, body = http.MethodPut, string(text)
	case Poll, Reload, LongPoll, Enter:
		method, target = http.MethodPost, target+"/wait"
	case Release:
	}
	if q.Serial != 0 {
		target += "?serial=" + strconv.FormatUint(q.Serial, 10)
	}
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	if a.Token != "" {
		request.Header.Set("Authorization", "Bearer "+a.Token)
	}
	return request, nil
}

// send returns a response with its body, which it has closed.
func send(client *http.Client, request *http.Request) (*http.Response, []byte, error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	var body bytes.Buffer
	body.Grow(int(min(max(response.ContentLength, 0), maxResponseBytes)) + bytes.MinRead)
	_, err = body.ReadFrom(io.LimitReader(response.Body, maxResponseBytes))
	return response, body.Bytes(), err
}

func readAPI(response *http.Response, body []byte) (Reply, error) {
	var fields struct {
		State, Code, Detail, Ended string

		Serial    uint64  `json:"serial,string"`
		Token     uint64  `json:"token,string"`
		ETA       float64 `json:"eta_seconds"`
		PollAfter float64 `json:"poll_after_seconds"`
		ExpiresIn float64 `json:"expires_in_seconds"`
	}
	wellFormed := json.Unmarshal(body, &fields) == nil
	reply := Reply{Serial: fields.Serial, Token: fields.Token, Ended: fields.Ended,
		ETA: seconds(fields.ETA), PollAfter: seconds(fields.PollAfter), ExpiresIn: seconds(fields.ExpiresIn)}
	switch status := response.StatusCode; {
	case status == http.StatusNoContent:
		reply.State, reply.Ended = Gone, response.Header.Get("Ticketing-Ended")
	case status >= http.StatusInternalServerError, status == http.StatusRequestTimeout:
		reply = Reply{Problem: fmt.Sprintf("%d %q", status, fields.Code)}
	case wellFormed && fields.Code == "not_found":
		reply.State = Gone
	case wellFormed && fields.State == "waiting":
		reply.State = Waiting
	case wellFormed && fields.State == "held":
		reply.State = Held
	default:
		return Reply{}, fmt.Errorf("%w: %d %.200q", ErrRefused, status, cmp.Or(fields.Detail, string(body)))
	}
	return reply, nil
}

// seconds converts a number from a response, and keeps it between 0 and longestWait.
func seconds(s float64) time.Duration {
	return time.Duration(min(max(s, 0), longestWait.Seconds()) * float64(time.Second))
}
