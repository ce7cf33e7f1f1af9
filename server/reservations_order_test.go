package server

import (
	"context"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// stalledLeader commits only when the test says so.
type stalledLeader struct {
	*reservations
	t *testing.T
}

func newStalledLeader(t *testing.T) stalledLeader {
	d := newDecider(newHost(1), locktable.Limits{MaxKeys: 8, MaxRecords: maxRecords, MaxEntries: maxEntries}, 1)
	d.table.Commit(d.now(), d.table.Begin(d.now(), locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	d.kick = func(int) {}
	d.commit = alone{d.table}
	return stalledLeader{&reservations{server: &Server{decider: d}}, t}
}

func cartRequest(id string) *httpapi.Request {
	return &httpapi.Request{Op: httpapi.Create, ID: id, Keys: []string{id}, Lease: time.Hour / 2, Idle: time.Hour, Claim: time.Minute}
}

func (l stalledLeader) send(ctx context.Context, r *httpapi.Request) <-chan httpapi.Result {
	done := make(chan httpapi.Result, 1)
	l.submit(r, r.ForTable(ctx), func(result httpapi.Result) { done <- result })
	return done
}

// do sends r, and commits until every request is answered.
func (l stalledLeader) do(r *httpapi.Request, want httpapi.Outcome) httpapi.Result {
	l.t.Helper()
	done := l.send(l.t.Context(), r)
	d := l.server.decider
	for d.reservationRequests > 0 {
		d.propose(d.now())
		d.runJobs()
	}
	got := <-done
	if got.Outcome != want {
		l.t.Fatalf("op %d: got %+v, want outcome %d", r.Op, got, want)
	}
	return got
}

func TestADeletionFollowsTheCreationsBeforeIt(t *testing.T) {
	l := newStalledLeader(t)
	first := l.do(cartRequest("cart"), httpapi.Held)
	d := l.server.decider

	repeated := l.send(t.Context(), cartRequest("cart"))
	l.send(t.Context(), &httpapi.Request{Op: httpapi.Read, ID: "other"})
	l.do(&httpapi.Request{Op: httpapi.Delete, ID: "cart", Serial: first.Serial}, httpapi.Done)
	l.do(&httpapi.Request{Op: httpapi.Read, ID: "cart"}, httpapi.NotFound)
	if got := <-repeated; got.Serial != first.Serial {
		t.Errorf("the repeated PUT got serial %d, want %d", got.Serial, first.Serial)
	}
	if len(l.order.batches) > 0 || !d.idle() {
		t.Errorf("left behind: %v", l.order.batches)
	}
}

func TestAnAbandonedCreationBehindADeletionIsDropped(t *testing.T) {
	l := newStalledLeader(t)
	first := l.do(cartRequest("cart"), httpapi.Held)
	deletion := &httpapi.Request{Op: httpapi.Delete, ID: "cart", Serial: first.Serial}

	l.send(t.Context(), deletion)
	ctx, hangUp := context.WithCancel(t.Context())
	l.send(ctx, cartRequest("cart"))
	hangUp()
	l.do(deletion, httpapi.Done)
	l.do(&httpapi.Request{Op: httpapi.Read, ID: "cart"}, httpapi.NotFound)
}

func TestADelayedCreationNeedsItsCallerConfirmed(t *testing.T) {
	for name, overtake := range map[string]func(stalledLeader){
		"a deletion":   func(l stalledLeader) { l.do(&httpapi.Request{Op: httpapi.Delete, ID: "cart"}, httpapi.Done) },
		"a new leader": func(l stalledLeader) { l.server.decider.leadsSince = l.server.decider.now() },
	} {
		t.Run(name, func(t *testing.T) {
			l := newStalledLeader(t)
			read := &httpapi.Request{Op: httpapi.Read, ID: "cart"}
			delayed := cartRequest("cart")
			delayed.CallerSeen = &httpapi.Clock{At: l.do(read, httpapi.NotFound).Clock}
			overtake(l)

			rejected := l.do(delayed, httpapi.Overtaken)
			l.do(read, httpapi.NotFound)
			delayed.CallerSeen.At = rejected.Clock
			l.do(delayed, httpapi.Held)
		})
	}
}

func TestAnEarlierChangeNeverUndoesALaterOne(t *testing.T) {
	l := newStalledLeader(t)
	change := func(key string) *httpapi.Request {
		return &httpapi.Request{Op: httpapi.Change, ID: "cart", Keys: []string{key}}
	}
	delayed := change("delayed")
	delayed.CallerSeen = &httpapi.Clock{At: l.do(cartRequest("cart"), httpapi.Held).Clock}

	l.send(t.Context(), change("abandoned"))
	last := l.do(change("cart"), httpapi.Held)
	l.do(delayed, httpapi.Overtaken)
	if got := l.do(&httpapi.Request{Op: httpapi.Read, ID: "cart"}, httpapi.Held); got.Token != last.Token || got.Keys[0] != "cart" {
		t.Errorf("the cart is %+v after the change to %+v", got, last)
	}
}
