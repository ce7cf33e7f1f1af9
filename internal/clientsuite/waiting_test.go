package clientsuite

import (
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// Load delays some polls, and a stall turns one into a retry, so the scenario waits for five in a row.
func continuousPolls(s *stage) {
	s.allowForStalls()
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
	return !anyShort && slices.Min(gaps) <= 80*time.Millisecond
}

func longRetryAfter(s *stage) {
	s.allowForStalls()
	s.block()
	s.next(poll, func(x *exchange) {
		s.unblock()
		rateLimit("60")(x)
	})
	s.finishInPlace(s.run(holdSeat))
}

// Every response to a poll takes longer than the waiter's first timeout.
func slowReplies(s *stage) {
	s.allowForStalls()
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
	s.awaitFreeSeat()
}

// A lease below the short claim time would not survive a stall, so the claim time is raised above the daemon's limit instead.
func lowLeaseLimit(s *stage) {
	s.substitute.Store(&waiterTimes{Claim: 30, Idle: 60})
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
