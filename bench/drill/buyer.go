package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/history"
)

const (
	// A patient buyer's lease, idle time and claim time outlast every fault, so that no lost reservation passes as expired.
	patientTerms = 20 * time.Second
	fickleTerms  = time.Second // the same for a buyer who will abandon the purchase
	abandonOneIn = 25          // purchases
	longestStay  = 200 * time.Millisecond
)

// buyer makes one purchase after another under the same ID, as an account does.
type buyer struct {
	*sale
	number   int
	rnd      *rand.Rand
	ids      int // how many IDs it has retired
	cart     *history.Cart
	previous uint64 // the serial of the last purchase under this ID
	reusable bool   // no Put of this purchase has an unknown outcome
}

func (b *buyer) shop(ctx context.Context) {
	for !b.closing.Load() {
		b.reusable = true
		b.previous = b.purchase(ctx)
		leftBehind := b.previous == 0
		if leftBehind || !b.reusable {
			b.ids++
			b.previous = 0
		}
	}
	if ctx.Err() != nil {
		b.unserved.Add(1)
	}
}

// purchase queues, holds and releases. It returns the serial that it deleted, or 0 if it left the reservation behind.
func (b *buyer) purchase(ctx context.Context) uint64 {
	fickle := b.rnd.IntN(abandonOneIn) == 0
	b.fillCart(fickle)
	last := b.insist(ctx, history.Put, 0)
	for last.State == history.Waiting || last.State == history.Offered {
		walksAway := fickle && b.rnd.IntN(3) == 0
		if walksAway {
			return 0
		}
		cancels := b.rnd.IntN(50) == 0
		if cancels {
			return b.insist(ctx, history.Delete, last.Serial).Target
		}
		time.Sleep(upTo(b.rnd, longestStay))
		last = b.insist(ctx, b.oneOf(history.Poll, history.Poll, history.Get, history.Put), last.Serial) // Put is a page reload
	}
	if last.State != history.Held || fickle {
		return 0
	}
	if b.cart.Semaphore != "" {
		b.admitted.Add(1)
	}
	if b.previous != 0 { // a delayed request of the last purchase
		b.ask(ctx, b.oneOf(history.Delete, history.Poll, history.Renew), b.previous)
	}
	time.Sleep(upTo(b.rnd, longestStay))
	b.insist(ctx, b.oneOf(history.Renew, history.Get), last.Serial)
	return b.insist(ctx, history.Delete, last.Serial).Target
}

func (b *buyer) oneOf(verbs ...history.Verb) history.Verb { return verbs[b.rnd.IntN(len(verbs))] }

func (b *buyer) fillCart(fickle bool) {
	terms := patientTerms
	if fickle {
		terms = fickleTerms
	}
	b.cart = &history.Cart{ID: fmt.Sprintf("%s-%d-%d", b.door, b.number, b.ids), Lease: terms, Idle: terms, Claim: terms, Since: b.rec.Now()}
	if b.number <= doorBuyers {
		b.cart.Semaphore = b.door
		return
	}
	for _, seat := range b.rnd.Perm(saleSeats)[:1+b.rnd.IntN(4)] {
		b.cart.Keys = append(b.cart.Keys, fmt.Sprintf("%s/seat-%d", b.door, seat))
	}
}

// insist repeats a request until the response reports a state, or ctx ends.
func (b *buyer) insist(ctx context.Context, verb history.Verb, serial uint64) history.Request {
	for pause := retryPause; ; pause = min(2*pause, longestStay) {
		q := b.ask(ctx, verb, serial)
		if q.State != history.Unreported || ctx.Err() != nil {
			return q
		}
		time.Sleep(pause)
	}
}

// transientCodes are the errors that a correct buyer can get during a drill.
var transientCodes = []string{"closed", "no_leader", "upgrading", "unknown_semaphore", "busy"}

// ask sends one request and records it.
func (b *buyer) ask(ctx context.Context, verb history.Verb, serial uint64) history.Request {
	method, suffix, body := b.route(verb, serial)
	q := history.Request{Cart: b.cart, Verb: verb, Target: serial, State: history.Unreported, Call: b.rec.Now()}
	node := b.nodes[b.rnd.IntN(len(b.nodes))]
	status, text, err := b.send(ctx, method, node.HTTP+"/v1/reservations/"+b.cart.ID+suffix, b.token, body)
	q.Return = b.rec.Now()
	if unsent(err) {
		return q
	}
	var r struct {
		Code      string
		State     history.State
		Keys      []string
		Serial    uint64  `json:"serial,string"`
		Token     uint64  `json:"token,string"`
		PollAfter float64 `json:"poll_after_seconds"`
		ExpiresIn float64 `json:"expires_in_seconds"`
	}
	malformed := json.Unmarshal(text, &r)
	switch {
	case err != nil || slices.Contains(transientCodes, r.Code):
		if verb == history.Put {
			b.reusable = false
		}
	case status == http.StatusNoContent || r.Code == "not_found":
		q.State = history.Ended
	case malformed == nil && (status == http.StatusOK || status == http.StatusAccepted):
		q.State, q.Serial, q.Token, q.Keys = r.State, r.Serial, r.Token, r.Keys
		q.PollAfter = time.Duration(r.PollAfter * float64(time.Second))
		q.ExpiresIn = time.Duration(r.ExpiresIn * float64(time.Second))
	default:
		b.rec.Stray(fmt.Sprintf("%v: %d %s", &q, status, text))
	}
	b.rec.AddRequest(q)
	return q
}

// route returns the parts of a request. suffix follows the reservation's ID in the URL.
func (b *buyer) route(verb history.Verb, serial uint64) (method, suffix string, body object) {
	c := b.cart
	switch verb {
	case history.Put:
		body = object{"queue": true, "lease_seconds": c.Lease.Seconds(), "idle_seconds": c.Idle.Seconds(), "claim_seconds": c.Claim.Seconds()}
		if c.Semaphore != "" {
			body["semaphore"] = c.Semaphore
		} else {
			body["keys"] = c.Keys
		}
		return http.MethodPut, "", body
	case history.Poll:
		return http.MethodPost, fmt.Sprintf("/wait?wait=%d&serial=%d", b.rnd.IntN(2), serial), nil
	case history.Renew:
		return http.MethodPost, fmt.Sprintf("/renew?serial=%d", serial), nil
	case history.Delete:
		return http.MethodDelete, fmt.Sprintf("?serial=%d", serial), nil
	default:
		return http.MethodGet, "", nil
	}
}
