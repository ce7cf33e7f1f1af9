package clientsuite

import (
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// The shortest of several gaps is independent of the machine's load.
func continuousPolls(s *stage) {
	s.block()
	d := s.run(holdSeat)
	s.awaitRequests(poll, 5)
	s.unblock()
	s.finishInPlace(d)
	polls := s.seen(poll)[:5]
	var gaps []time.Duration
	for i, r := range polls[1:] {
		gaps = append(gaps, r.arrived.Sub(polls[i].ended))
		if !r.long {
			s.t.Errorf("poll %d is not a long poll", i+2)
		}
	}
	if slices.Min(gaps) > 80*time.Millisecond {
		s.t.Errorf("gaps between polls: %v", gaps)
	}
}

func longRetryAfter(s *stage) {
	s.block()
	s.next(poll, func(x *exchange) {
		s.unblock()
		rateLimit("60")(x)
	})
	s.finishInPlace(s.run(holdSeat))
}

// Every response to a poll takes longer than the waiter's first timeout.
func slowReplies(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		s.unblock()
		delayReply(5 * time.Second)(x)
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
	d := s.run("hold keys=seat-12 queue=true lease=6")
	d.expect("held")
	if len(s.responses(poll, http.StatusOK)) < 2 {
		s.t.Error("the block began without a second poll")
	}
	d.send("return")
	d.done("ok")
}

// A loaded machine may take longer to free the seat than the creation waits, so one success of many is enough.
func twoRequests(s *stage) {
	d := s.open(s.url)
	for range 20 {
		s.block()
		before := len(s.seen(anyKind))
		d.send(holdSeat)
		s.await("a waiter", func() bool { return s.state("seat-13") == reservation.KeyQueued })
		s.unblock()
		d.finish("ok")
		if len(s.seen(anyKind))-before == 2 {
			return
		}
	}
	s.t.Error("every contended hold took more requests than a PUT and a DELETE")
}

func lateCreationGrant(s *stage) {
	s.next(create, delayReply(time.Second))
	d := s.run("hold keys=seat-12 queue=true lease=6")
	d.expect("held")
	if len(s.seen(poll)) == 0 && len(s.seen(create)) == 1 {
		s.t.Error("the block began without a poll")
	}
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
	const count = 4 // their offers alone would take 12 s
	s.block()
	var waiters []*driver
	for range count {
		d := s.launch(s.url)
		d.send(holdSeat)
		waiters = append(waiters, d)
	}
	s.started()
	s.await("a full queue", func() bool { return len(s.responses(create, http.StatusAccepted)) >= count })
	for _, d := range waiters {
		d.kill()
	}
	s.await("the end of the polls", func() bool {
		return !slices.ContainsFunc(s.seen(poll), func(r record) bool { return r.ended.IsZero() })
	})
	killed := time.Now()
	linger(s.t.Context(), 500*time.Millisecond) // until the daemon notices, a parked poll would claim the grant
	s.unblock()
	s.awaitFreeSeat()
	if blocked := time.Since(killed); blocked > 10*time.Second {
		s.t.Errorf("dead waiters blocked the seat for %v", blocked)
	}
}

func lowLeaseLimit(s *stage) {
	s.run("hold keys=seat-12 queue=true").finish("ok")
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
