package clientsuite

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func redirect(s *stage) {
	s.always(anyKind, page(http.StatusMovedPermanently, "", "Location", "/elsewhere"))
	s.run(holdNow).done("error")
	if n := len(s.seen(anyKind)) - len(s.seen(release)); n != 1 {
		s.t.Errorf("%d requests besides a release, want 1", n)
	}
}

func redirectedRelease(s *stage) {
	s.always(release, func(x *exchange) { page(http.StatusSeeOther, "", "Location", x.request.RequestURI)(x) })
	s.runImpatient(holdSeat).finish("ok", "error") // a client may log a failed release instead of reporting it
	if len(s.seen(read)) > 0 {
		s.t.Error("the client followed the redirect")
	}
}

func cutReplies(s *stage) {
	s.block()
	s.next(create, truncate(true), truncate(false), afterEffect(cut))
	s.next(poll, cut, func(x *exchange) {
		s.unblock()
		afterEffect(cut)(x)
	})
	s.next(release, cut)
	s.finishInPlace(s.run(holdSeat))
}

// The outage of the polls lasts longer than the client retries a call.
func gatewayErrors(s *stage) {
	s.block()
	s.next(create, badGateway)
	s.next(poll, page(http.StatusGatewayTimeout, ""), page(http.StatusRequestTimeout, ""), page(http.StatusInternalServerError, ""))
	s.always(poll, func(x *exchange) {
		if time.Since(s.seen(poll)[0].arrived) < 5*time.Second {
			badGateway(x)
			return
		}
		s.unblock()
		pass(x)
	})
	s.next(release, page(http.StatusServiceUnavailable, ""))
	s.finishInPlace(s.runImpatient(holdSeat))
	failed := slices.DeleteFunc(s.seen(poll), func(r record) bool { return r.fault == "" })
	took := failed[len(failed)-1].arrived.Sub(s.seen(create)[0].arrived)
	if pauses := len(failed) - 1; took < time.Duration(pauses)*shortestPause {
		s.t.Errorf("%d polls in %v", len(failed), took)
	}
}

func deadAddress(s *stage) {
	dead := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dead.Close()
	d := s.open(dead.URL + "," + s.url)
	d.send(holdSeat)
	s.finishInPlace(d)
}

// Every open connection goes silent during a poll.
func silentConnections(s *stage) {
	var newestSilent atomic.Int64
	recovery := s.recoverFrom(func(x *exchange) {
		newestSilent.Store(s.connections.Load())
		silence(x)
	})
	s.always(anyKind, func(x *exchange) {
		if x.record.connection <= newestSilent.Load() {
			silence(x)
		}
		recovery(x)
	})
	s.finishInPlace(s.run(holdSeat))
}

func mediaType(s *stage) {
	shout := func(x *exchange) {
		r := x.forward(x.request.Context())
		r.header.Set("Content-Type", strings.ToUpper(r.header.Get("Content-Type")))
		x.reply(r)
	}
	s.block()
	s.next(create, page(http.StatusOK, `{"serial":`, "Content-Type", "Application/JSON")) // truncated, and so to be repeated
	s.always(create, shout)
	d := s.open(s.url)
	d.do("create cart keys=a lease=900", "ok keys=a")
	d.do("create other keys=seat-12 lease=900", "unavailable")
}

func busyCreation(s *stage) {
	s.always(create, rateLimit("1"))
	s.runImpatient(holdSeat).done("busy")
}

// The proxy refuses all long polls, and the first release.
func rateLimited(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		if x.record.long {
			s.unblock()
			rateLimit("1")(x)
			return
		}
		pass(x)
	})
	s.next(release, rateLimit("1"))
	s.finishInPlace(s.run(holdSeat))
	requests := s.seen(anyKind)
	for i, r := range requests[:len(requests)-1] {
		if pause := requests[i+1].arrived.Sub(r.arrived); r.fault != "" && pause < time.Second {
			s.t.Errorf("%s was retried after %v, despite Retry-After", r.kind, pause)
		}
	}
}

func foreignPages(s *stage) {
	s.next(create, afterEffect(page(http.StatusOK, "{}", "Content-Type", "application/json")))
	d := s.run(holdNow)
	d.done("error")
	s.awaitFreeSeat()

	s.next(renew, page(http.StatusNotFound, "<html>No such backend</html>"))
	d.send("hold keys=seat-12 lease=12")
	d.expect("held")
	s.await("a renewal", func() bool { return len(s.responses(renew, http.StatusOK)) > 0 })
	d.send("return")
	d.done("ok")
	s.expectSeat(reservation.KeyFree)

	s.next(release, page(http.StatusOK, "<html>Please sign in</html>"))
	d.send(holdSeat)
	d.finish("ok", "error")
	s.awaitFreeSeat()
}
