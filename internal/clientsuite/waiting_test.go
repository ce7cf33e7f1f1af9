package clientsuite

import (
	"net/http"
	"slices"
	"time"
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
