package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
)

const (
	// A patient buyer's lease, idle time and claim time outlast every fault in which they run, so that no lost reservation passes as expired.
	patientTerms = 20 * time.Second
	fickleTerms  = time.Second // the same for a buyer who will abandon the purchase
	abandonOneIn = 25          // purchases
	longestStay  = 200 * time.Millisecond

	sleeperClaim = time.Second
	longestSleep = 5 * time.Second
	shortestHint = time.Second // a sleeper sleeps only after this hint, or it would take too long to become overdue
)

// buyer makes one purchase after another under the same ID, as an account does.
type buyer struct {
	*sale
	number   int
	rnd      *rand.Rand
	balancer *balancer // nil if it reaches every member
	ids      int       // how many IDs it has retired
	cart     *history.Cart
	want     []string // the keys of its latest cart change
	previous uint64   // the serial of the last purchase under this ID
	reusable bool     // no Put of this purchase has an unknown outcome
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
	if b.sleeps() && last.PollAfter == shortestHint {
		b.oversleep(last.Serial)
	}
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
		b.lastAdmitted.Store(last.Serial)
	}
	if b.previous != 0 { // a delayed request of the last purchase
		b.ask(ctx, b.oneOf(history.Delete, history.Poll, history.Renew), b.previous)
	}
	if b.cart.Semaphore == "" {
		b.changeCart(ctx, last)
	}
	time.Sleep(upTo(b.rnd, longestStay))
	b.insist(ctx, b.oneOf(history.Renew, history.Get), last.Serial)
	return b.insist(ctx, history.Delete, last.Serial).Target
}

// changeCart makes up to two changes to a held cart. Seats are mostly taken, but the buyer's own ticket never is.
func (b *buyer) changeCart(ctx context.Context, held history.Request) {
	for range b.rnd.IntN(3) {
		b.want = slices.Clone(held.Keys)
		if b.rnd.IntN(2) == 0 {
			dropped := b.rnd.IntN(len(b.want))
			b.want = slices.Delete(b.want, dropped, dropped+1)
		}
		added := b.door + "/ticket-" + b.cart.ID
		if b.rnd.IntN(2) == 0 {
			added = b.seat(b.rnd.IntN(saleSeats))
		}
		if !slices.Contains(b.want, added) {
			b.want = append(b.want, added)
		}
		changed := b.insist(ctx, history.Patch, held.Serial)
		if changed.State == history.Held {
			held = changed
		}
	}
}

// oversleep stays absent until a later arrival has been admitted, and any offer has run out.
func (b *buyer) oversleep(serial uint64) {
	time.Sleep(shortestHint)
	deadline := time.Now().Add(longestSleep)
	for b.lastAdmitted.Load() < serial && !b.closing.Load() && time.Now().Before(deadline) {
		time.Sleep(retryPause)
	}
	time.Sleep(sleeperClaim + upTo(b.rnd, longestStay))
}

// sleeps reports whether the buyer is absent for a while in each purchase.
func (b *buyer) sleeps() bool { return b.number <= sleepers }

func (b *buyer) oneOf(verbs ...history.Verb) history.Verb { return verbs[b.rnd.IntN(len(verbs))] }

func (b *buyer) fillCart(fickle bool) {
	terms := patientTerms
	if fickle {
		terms = fickleTerms
	}
	b.cart = &history.Cart{ID: fmt.Sprintf("%s-%d-%d", b.door, b.number, b.ids), Lease: terms, Idle: terms, Claim: terms, Since: b.rec.Now()}
	if b.sleeps() {
		b.cart.Claim = sleeperClaim
	}
	if b.number <= doorBuyers {
		b.cart.Semaphore = b.door
		return
	}
	if b.number > doorBuyers+seatBuyers {
		b.cart.Pick, b.cart.From = 1+b.rnd.IntN(2), b.candidates()
		return
	}
	for _, seat := range b.rnd.Perm(saleSeats)[:1+b.rnd.IntN(4)] {
		b.cart.Keys = append(b.cart.Keys, b.seat(seat))
	}
}

// candidates returns the seats for which others queue, a row for all pickers, and one for this cart's ID, so that no pick may be refused.
func (b *buyer) candidates() [][]string {
	row := func(prefix string, seats int) (keys []string) {
		for n := range seats {
			keys = append(keys, fmt.Sprint(prefix, n))
		}
		return keys
	}
	var contended []string
	for n := range saleSeats {
		contended = append(contended, b.seat(n))
	}
	return [][]string{contended, row(b.door+"/picked-", pickers), row(b.door+"/own-"+b.cart.ID+"-", 3)}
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

// ask sends one request and records it.
func (b *buyer) ask(ctx context.Context, verb history.Verb, serial uint64) history.Request {
	method, suffix, body := b.route(verb, serial)
	q := history.Request{Cart: b.cart, Verb: verb, Target: serial, State: history.Unreported, Call: b.rec.Now()}
	if verb == history.Patch {
		q.Want = b.want
	}
	node := b.nodes[b.rnd.IntN(len(b.nodes))]
	if b.balancer != nil && !b.balancer.routesTo(node) {
		return q
	}
	r, err := b.send(ctx, method, node.HTTP+"/v1/reservations/"+b.cart.ID+suffix, b.token, body)
	q.Return = b.rec.Now()
	if unsent(err) {
		return q
	}
	if err == nil {
		r.describe(&q, b.rec)
	}
	if verb == history.Put && q.State == history.Unreported {
		b.reusable = false
	}
	b.rec.AddRequest(q)
	if q.Serial != 0 && b.cart.Semaphore != "" {
		b.lastSeen.Store(&q)
	}
	return q
}

// route returns the parts of a request. suffix follows the reservation's ID in the URL.
func (b *buyer) route(verb history.Verb, serial uint64) (method, suffix string, body object) {
	c := b.cart
	switch verb {
	case history.Put:
		body = object{"queue": true, "lease_seconds": c.Lease.Seconds(), "idle_seconds": c.Idle.Seconds(), "claim_seconds": c.Claim.Seconds()}
		switch {
		case c.Semaphore != "":
			body["semaphore"] = c.Semaphore
		case c.Pick > 0:
			body = object{"pick": c.Pick, "from": c.From, "lease_seconds": c.Lease.Seconds()}
		default:
			body["keys"] = c.Keys
		}
		return http.MethodPut, "", body
	case history.Poll:
		return http.MethodPost, fmt.Sprintf("/wait?wait=%d&serial=%d", b.rnd.IntN(2), serial), nil
	case history.Renew:
		return http.MethodPost, fmt.Sprintf("/renew?serial=%d", serial), nil
	case history.Patch:
		return http.MethodPatch, fmt.Sprintf("?serial=%d", serial), object{"keys": b.want}
	case history.Delete:
		return http.MethodDelete, fmt.Sprintf("?serial=%d", serial), nil
	default:
		return http.MethodGet, "", nil
	}
}
