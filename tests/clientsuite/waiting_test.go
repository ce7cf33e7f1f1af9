package clientsuite

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// shortestPause is that of H3.
	shortestPause = 100 * time.Millisecond
	// pollTimeout is that of H10 for shortTimes: a wait of 1 s, and the slack.
	pollTimeout = 2500 * time.Millisecond
	// offerTime is how long the server keeps an offer for shortTimes after it has answered a poll: the hint, and the claim time.
	offerTime = 4 * time.Second
	// deadWaiterTime is the limit of H12.
	deadWaiterTime = 10 * time.Second
)

// Load delays some polls, and a stall turns one into a retry, so the scenario waits for five in a row.
func continuousPolls(s *stage) {
	s.block()
	d := s.run(holdSeat)
	s.await("five continuous long polls", func() bool {
		polls := s.seen(poll)
		return len(polls) >= 5 && continuous(polls[len(polls)-5:])
	})
	s.unblock()
	s.finishInPlace(d)
}

// continuous reports whether all polls are long ones, and the shortest gap between them is below any pause of a client.
func continuous(polls []record) bool {
	var gaps []time.Duration
	for i, r := range polls[1:] {
		gaps = append(gaps, r.arrived.Sub(polls[i].ended))
	}
	anyShort := slices.ContainsFunc(polls, func(r record) bool { return !r.long })
	return !anyShort && slices.Min(gaps) < shortestPause
}

// recoverFrom blocks the seat, and returns a fault that applies f to a poll. The waiter must be back within offerTime of the
// response before that poll. The server then lives through that time with the seat on offer.
//
// The measured time includes the client's, and load only adds to it. So a slow round is repeated, and a slow client fails in all.
func (s *stage) recoverFrom(f fault) fault {
	s.block()
	var mu sync.Mutex
	var answered time.Time // before the last response was sent
	var injected, recovered bool
	answer := func(x *exchange) {
		r := x.forward(x.request.Context())
		mu.Lock()
		answered, injected = time.Now(), false
		mu.Unlock()
		x.reply(r)
	}
	choose := func(x *exchange) fault {
		mu.Lock()
		defer mu.Unlock()
		away := time.Since(answered)
		switch {
		case recovered || x.record.kind != poll:
			return pass
		case injected && away < offerTime:
			recovered = true
			s.unblock()
			s.frozen.Advance(away)
			return pass
		case injected || answered.IsZero():
			return answer
		}
		injected = true
		return f
	}
	return func(x *exchange) { choose(x)(x) }
}

func longRetryAfter(s *stage) {
	s.always(poll, s.recoverFrom(rateLimit("60")))
	s.finishInPlace(s.run(holdSeat))
}

// Every response to a poll takes longer than the waiter's first timeout.
func slowReplies(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		s.unblock()
		delayReply(4 * time.Second)(x)
	})
	s.finishInPlace(s.run(holdSeat))
}

func lateGrant(s *stage) {
	s.block()
	s.next(poll, func(x *exchange) {
		linger(x.request.Context(), time.Second)
		s.unblock()
		pass(x)
	})
	d := s.run("hold keys=seat-12 queue=true lease=9")
	d.expect("held")
	s.awaitRequests(poll, 2) // a client sends none once its block has begun
	d.send("return")
	d.done("ok")
}

// holdLatePermit queues a hold for a permit with a lease of 12 s, whose grant arrives that late.
func (s *stage) holdLatePermit(delay time.Duration) *driver {
	d := s.open(s.url)
	d.do("admin http://"+s.node.Admin, "ok")
	d.do("set stock capacity=1", "ok")
	var err error
	s.blocker, err = s.direct.Create(s.t.Context(), "blocker", reservation.Request{Semaphore: "stock", Lease: 15 * time.Minute})
	must(s.t, err)
	s.next(poll, func(x *exchange) {
		s.unblock()
		delayReply(delay)(x)
	})
	d.send("hold semaphore=stock lease=12 claim=30 idle=60 throw_if_lost=true")
	d.expect("held")
	return d
}

// The delay is over a tenth of the lease, and under a third even with a stall.
func latePermit(s *stage) {
	d := s.holdLatePermit(1500 * time.Millisecond)
	if polls := s.responses(poll, http.StatusOK); len(polls) != 1 {
		s.t.Errorf("%d polls brought the permit, want 1", len(polls))
	}
	s.await("renewals until the first lease is over", func() bool { return len(s.responses(renew, http.StatusOK)) >= 3 })
	d.send("return")
	d.done("ok")
}

// The release reveals nothing, so the client must know by its own count that the lease is over.
func lostPermit(s *stage) {
	s.always(renew, badGateway)
	s.always(release, page(http.StatusNoContent, ""))
	d := s.holdLatePermit(3 * time.Second)
	s.await("the expiry", func() bool { return s.state("stock#0") == reservation.KeyFree })
	d.send("return")
	d.done("lost")
}

// The seat is freed after the creation has joined the queue, and before the proxy responds to it.
func twoRequests(s *stage) {
	s.block()
	s.always(create, func(x *exchange) {
		joining := *x
		joining.request = x.request.Clone(s.t.Context())
		joining.request.RequestURI = x.request.URL.EscapedPath() // without the wait
		joining.forward(s.t.Context())
		s.unblock()
		pass(x)
	})
	d := s.open(s.url)
	began := time.Now()
	d.send(holdSeat)
	d.finish("ok")
	creations := s.seen(create)
	if !slices.ContainsFunc(creations, func(r record) bool { return r.long }) {
		s.t.Error("the creation did not wait for the grant")
	}
	if len(s.seen(anyKind)) > len(creations)+len(s.seen(release)) {
		s.t.Error("the hold sent more than PUT and DELETE")
	}
	// Only a timeout justifies a repetition.
	if n := len(s.seen(anyKind)); n != 2 && time.Since(began) < pollTimeout {
		s.t.Errorf("%d requests, want 2", n)
	}
}

func lateCreationGrant(s *stage) {
	s.next(create, delayReply(time.Second))
	d := s.run("hold keys=seat-12 queue=true lease=9")
	d.expect("held")
	s.await("a poll or a retry from before the block", func() bool { return len(s.seen(poll))+len(s.seen(create)) > 1 })
	d.send("return")
	d.done("ok")
}

// The reservation is dropped, and the next one closed, while its creation waits.
func endedInCreation(s *stage) {
	refusal := func(status int, body string) fault {
		return page(status, body, "Content-Type", "application/problem+json")
	}
	s.block()
	s.next(create, refusal(http.StatusNotFound, `{"code":"not_found","detail":"gone","ended":"idle"}`))
	s.always(create, refusal(http.StatusGone, `{"code":"closed","detail":"closed","reason":""}`))
	s.run(holdSeat).done("error")
	creations := s.seen(create)
	last := creations[len(creations)-1].id
	if last == creations[0].id {
		s.t.Error("the hold did not queue again under a new ID")
	}
	s.await("the release", func() bool { return slices.ContainsFunc(s.seen(release), func(r record) bool { return r.id == last }) })
}

func deadWaiters(s *stage) {
	const count = 4
	s.block()
	var waiters []*driver
	for range count {
		d := s.launch(s.url)
		d.send(holdSeat)
		waiters = append(waiters, d)
	}
	s.started()
	s.await("a full queue", func() bool { return len(s.responses(create, http.StatusAccepted)) >= count })
	for _, r := range s.seen(create) {
		if r.times != shortTimes {
			s.t.Fatalf("a creation has the times %+v, want %+v", r.times, shortTimes)
		}
	}
	s.always(anyKind, cut)
	s.await("the end of the parked polls, which would claim the grant", func() bool {
		return !slices.ContainsFunc(s.seen(anyKind), func(r record) bool { return r.ended.IsZero() })
	})
	for _, d := range waiters {
		d.kill()
	}
	s.unblock()
	s.frozen.Advance(deadWaiterTime)
	s.expectSeat(reservation.KeyFree)
}

// The daemon's limit is below the short claim time. A lease that short would not survive a stall, so once the daemon has accepted a
// creation, a server without that limit takes over.
func lowLeaseLimit(s *stage) {
	unlimited := clienttest.NewServer(s.t).URL()
	s.always(anyKind, func(x *exchange) {
		if x.record.kind == create {
			r := x.forward(x.request.Context())
			if r.status != http.StatusOK {
				x.reply(r)
				return
			}
		}
		x.upstream = unlimited
		pass(x)
	})
	s.run("hold keys=seat-12 queue=true").finish("ok")
	if len(s.responses(create, http.StatusUnprocessableEntity)) == 0 {
		s.t.Error("the daemon rejected no creation")
	}
}

func longOutage(s *stage) {
	s.block()
	s.always(poll, badGateway)
	d := s.run(holdSeat)
	s.awaitRequests(poll, 1)
	s.await("the waiter to idle out", s.gone)
	s.heal()
	s.unblock()
	d.finish("ok")
	s.awaitFreeSeat()
}
