package clientsuite

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func plain(s *stage) {
	s.block()
	d := s.run("hold keys=seat-12")
	d.done("unavailable")
	s.unblock()
	d.send(holdSeat)
	if got, want := d.expect("held")[0], fmt.Sprint(s.blocker.Token()+1); got != want {
		s.t.Errorf("the token is %s, want %s", got, want)
	}
	s.expectSeat(reservation.KeyHeld)
	d.send("return")
	d.done("ok")
	s.expectSeat(reservation.KeyFree)
}

func failingBlock(s *stage) {
	d := s.run(holdSeat)
	d.expect("held")
	d.send("raise")
	d.done("raised")
	s.awaitFreeSeat()
}

func renewal(s *stage) {
	s.next(renew, silence, pass, badGateway, rateLimit("1"))
	d := s.run("hold keys=seat-12 lease=21")
	d.expect("held")
	s.await("renewals beyond the first lease", func() bool { return len(s.responses(renew, http.StatusOK)) >= 2 })
	s.expectSeat(reservation.KeyHeld)
	d.send("return")
	d.done("ok")
}

func lostLease(s *stage) {
	s.always(renew, badGateway)
	d := s.run("hold keys=seat-12 lease=6")
	d.expect("held")
	s.awaitFreeSeat()
	d.send("return")
	d.done("lost")
}

func deadlineInQueue(s *stage) {
	s.block()
	s.run(holdSeat + " deadline=5").done("timeout")
	s.await("the waiter to leave", s.gone)
}

func canceledInQueue(s *stage) {
	s.block()
	s.run(holdSeat + " cancel=5").done("timeout")
	s.awaitRequests(release, 1)
	s.await("the waiter to leave", s.gone)
}

// A stall can make a healthy server look silent, or end the wait before a poll has failed, so each hold may be repeated.
func outageInQueue(s *stage) {
	s.block()
	d := s.open(s.url)
	reports := func(field string) func() bool {
		return func() bool {
			d.send(holdSeat + " wait=2")
			return slices.Contains(d.expect("done"), field)
		}
	}
	s.await("a timeout without an outage", reports("outage=false"))
	s.always(poll, badGateway)
	s.await("a timeout with an outage", reports("outage=true"))
}

// Requests take effect, but no response arrives. The measured time includes the client's, and load only adds to it. So a slow hold
// is repeated, and a slow client fails in all.
func deadlineInSilence(s *stage) {
	const deadline, overtime = time.Second, time.Second // the overtime of H17
	s.always(anyKind, afterEffect(silence))
	d := s.open(s.url)
	s.await("a hold that returns within 1 s of its deadline", func() bool {
		before := len(s.responses(create, http.StatusOK))
		began := time.Now()
		d.send(fmt.Sprint(holdSeat, " deadline=", deadline.Seconds()))
		d.done("timeout", "indeterminate")
		took := time.Since(began)
		s.t.Logf("the hold took %v", took)
		return took <= deadline+overtime && len(s.responses(create, http.StatusOK)) > before
	})
	s.heal()
	s.awaitFreeSeat()
}

func lostCreation(s *stage) {
	s.always(create, afterEffect(cut))
	s.runImpatient(holdSeat).done("indeterminate")
	s.awaitFreeSeat()
}

func lostThenBusy(s *stage) {
	s.next(create, afterEffect(badGateway))
	s.always(create, rateLimit("1"))
	s.run(holdSeat).done("busy", "indeterminate")
	s.await("the creation", func() bool { return len(s.responses(create, http.StatusOK)) > 0 })
	s.awaitFreeSeat()
}

// The proxy gives up on the first PUT, but delivers it after the hold is over.
func lateCreation(s *stage) {
	delayed := make(chan *exchange, 1) // the fault does not wait for the scenario
	s.next(create, func(x *exchange) {
		delayed <- x
		page(http.StatusGatewayTimeout, "")(x)
	})
	s.run(holdSeat).finish("ok")
	if r := (<-delayed).forward(s.t.Context()); r.status != http.StatusOK {
		s.t.Fatalf("the late PUT got %d", r.status)
	}
	s.awaitFreeSeat()
}

// failRelease returns a driver whose hold has returned although no release got through.
func failRelease(s *stage) *driver {
	s.always(release, badGateway)
	d := s.runImpatient(holdSeat)
	d.finish("ok", "indeterminate")
	s.expectSeat(reservation.KeyHeld)
	return d
}

func releaseOutage(s *stage) {
	failRelease(s)
	s.awaitRequests(release, len(s.seen(release))+2)
	s.heal()
	s.awaitFreeSeat()
}

func closeWaits(s *stage) {
	d := failRelease(s)
	d.input.Close()
	linger(s.t.Context(), 500*time.Millisecond) // a client that does not wait has exited by now
	s.heal()
	d.expect("exit")
	s.expectSeat(reservation.KeyFree)
}
