package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// tap is an http.RoundTripper that records every attempt of a client that the drill does not control, and each operation of a batch
// or stream as a request of its own. The client must use an ID for only one purchase, and change no cart.
type tap struct {
	next http.RoundTripper
	rec  *history.Recorder

	upgrades atomic.Int64 // requests for a stream
	streams  atomic.Int64 // whose last calls are not recorded yet
	streamed atomic.Int64 // answered calls of streams

	mu        sync.Mutex
	purchases map[string]*purchase // by ID
	batched   int                  // operations
}

// purchase is what a tap knows about an ID.
type purchase struct {
	cart   *history.Cart
	serial uint64 // the highest seen
}

// operation is an element of a batch, or the same parts of a single request.
type operation struct {
	Op, ID    string
	Serial    uint64 `json:"serial,string"`
	Semaphore string
	Keys      []string
	Lease     float64 `json:"lease_seconds"`
	Idle      float64 `json:"idle_seconds"`
	Claim     float64 `json:"claim_seconds"`
}

// The defaults of docs/SALES.md.
const (
	defaultLease = 30 * time.Second
	defaultIdle  = 5 * time.Minute
	defaultClaim = 30 * time.Second
)

const batchPath = "/v1/batch"

// batchRejections are the statuses that a correct batch can get as a whole.
var batchRejections = []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusServiceUnavailable}

// verbs names an operation of a batch, or a method and what follows the ID in the path.
var verbs = map[string]history.Verb{
	"create": history.Put, "wait": history.Poll, "read": history.Get, "renew": history.Renew, "delete": history.Delete,
	"PUT ": history.Put, "POST wait": history.Poll, "GET ": history.Get, "POST renew": history.Renew, "DELETE ": history.Delete,
}

// RoundTrip implements http.RoundTripper.
func (t *tap) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path == streamPath {
		return t.upgrade(req)
	}
	req = req.Clone(req.Context())
	operations, err := operationsOf(req)
	if err != nil {
		t.rec.Stray(fmt.Sprintf("the drill cannot read its own %s %s: %v", req.Method, req.URL.Path, err))
	}
	call := t.rec.Now()
	var r response
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		r, err = readResponse(resp)
		resp.Body = io.NopCloser(bytes.NewReader(r.body))
	}
	sent := history.Window{From: call, To: t.rec.Now()}
	if unsent(err) {
		return nil, err
	}

	var results []response
	if err == nil {
		results = t.resultsOf(req, r, len(operations))
	}
	for i, op := range operations {
		q := t.request(op, sent)
		if results != nil {
			results[i].describe(&q, t.rec)
		}
		t.record(q)
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// operationsOf replaces the body of req, which it reads.
func operationsOf(req *http.Request) (operations []operation, err error) {
	var op operation
	var parsed any = &op
	if req.URL.Path == batchPath {
		parsed = &operations
	}
	if req.ContentLength > 0 {
		body, err := io.ReadAll(req.Body)
		_ = req.Body.Close()
		req.Body = io.NopCloser(bytes.NewReader(body))
		if err != nil {
			return nil, nil // its caller has left, and the truncated request does nothing
		}
		if err := json.Unmarshal(body, parsed); err != nil {
			return nil, err
		}
	}
	if req.URL.Path == batchPath {
		return operations, nil
	}
	id, action, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, "/v1/reservations/"), "/")
	op.ID, op.Op = id, req.Method+" "+action
	op.Serial, _ = strconv.ParseUint(req.URL.Query().Get("serial"), 10, 64) // 0 if there is none
	return []operation{op}, nil
}

// resultsOf returns the response to each of a request's n operations, or nil if it has none.
func (t *tap) resultsOf(req *http.Request, r response, n int) (results []response) {
	if req.URL.Path != batchPath {
		return []response{r}
	}
	if slices.Contains(batchRejections, r.status) {
		return nil
	}
	var elements []json.RawMessage
	if json.Unmarshal(r.body, &elements) != nil || len(elements) != n {
		t.rec.Stray(fmt.Sprintf("a batch of %d: %d %s", n, r.status, r.body))
		return nil
	}
	for _, element := range elements {
		results = append(results, resultOf(element))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.batched += n
	return results
}

// resultOf returns the response that an element of a batch, or a line of a stream, stands for.
func resultOf(element []byte) response {
	var head struct {
		Status int
		Ended  history.Cause
	}
	_ = json.Unmarshal(element, &head) // describe reports what is malformed
	return response{head.Status, head.Ended, element}
}

// request returns op as a request without a response.
func (t *tap) request(op operation, sent history.Window) history.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.purchases[op.ID]
	if p == nil {
		p = &purchase{cart: &history.Cart{
			ID: op.ID, Semaphore: op.Semaphore, Keys: op.Keys, Since: sent.From,
			Lease: cmp.Or(seconds(op.Lease), defaultLease), Idle: cmp.Or(seconds(op.Idle), defaultIdle), Claim: cmp.Or(seconds(op.Claim), defaultClaim),
		}}
		t.purchases[op.ID] = p
	}
	return history.Request{
		Cart: p.cart, Verb: verbs[op.Op], Target: cmp.Or(op.Serial, p.serial), Call: sent.From, Return: sent.To, State: history.Unreported,
	}
}

func (t *tap) record(q history.Request) {
	t.rec.AddRequest(q)
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.purchases[q.Cart.ID]
	p.serial = max(p.serial, q.Serial)
}
