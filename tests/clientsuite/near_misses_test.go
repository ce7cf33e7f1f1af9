package clientsuite

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// The other server differs only in its port, and would get the client's token.
func everyRedirect(s *stage) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s.t.Errorf("the client followed a redirect with %s %s", r.Method, r.RequestURI)
	}))
	defer other.Close()
	d := s.open(s.url)
	d.do("create cart keys=a lease=900", "ok")
	for _, status := range []int{301, 302, 303, 307, 308} {
		s.heal()
		s.always(anyKind, func(x *exchange) { page(status, "", "Location", other.URL+x.request.RequestURI)(x) })
		for _, command := range []string{"renew", "change keys=b", "lookup keys=a", "semaphore door"} {
			d.do(command, "error")
		}
	}
}

// Each page lacks one mark of a response of Ticketing, so it neither ends nor renews the reservation.
func similarPages(s *stage) {
	asJSON := func(status int, body string) fault { return page(status, body, "Content-Type", "application/json") }
	pages := []fault{
		problemPage(http.StatusNotFound, "not_found_here"),
		problemPage(http.StatusNotFound, "route_not_found"),
		problemPage(http.StatusNotFound, "NOT_FOUND"),
		asJSON(http.StatusNotFound, `{"error":"not_found"}`),
		page(http.StatusNotFound, "not_found"),
		page(http.StatusNoContent, ""),
		asJSON(http.StatusOK, `{"state":"held","token":"9","keys":["a"],"expires_in_seconds":3000}`),
		asJSON(http.StatusOK, `{"serial":"1","token":"9","keys":["a"],"expires_in_seconds":3000}`),
		asJSON(http.StatusMultipleChoices, `{"serial":"1","state":"held","token":"9","keys":["a"],"expires_in_seconds":3000}`),
	}
	d := s.open(s.url)
	d.do("create cart keys=a lease=900", "ok")
	for i, similar := range pages {
		s.heal()
		s.always(renew, similar)
		if left := d.remaining("renew", "error"); left <= 0 || left > 900 {
			s.t.Errorf("page %d left %.3f s of a lease of 900 s", i, left)
		}
	}
	for _, status := range []int{http.StatusOK, http.StatusAccepted} {
		s.heal()
		s.always(release, page(status, "{}", "Content-Type", "application/json"))
		d.do("get cart", "ok")
		d.do("end", "error")
	}
}

// The block ends long before its lease, so "expired" is a loss too.
func similarEndings(s *stage) {
	d := s.open(s.url)
	for _, cause := range []string{"expired", "released_by_operator", "unreleased", "release"} {
		s.heal()
		s.always(release, afterEffect(page(http.StatusNoContent, "", "Ticketing-Ended", cause)))
		d.send(holdNow)
		d.finish("lost")
	}
}

// replace ends a reservation behind its client's back, and gives its ID and the seat to a successor.
func (s *stage) replace(id string) *reservation.Reservation {
	s.t.Helper()
	must(s.t, s.direct.Ref(id, "").End(s.t.Context()))
	successor, err := s.direct.Create(s.t.Context(), id, reservation.Request{Keys: []string{seat}, Lease: 15 * time.Minute})
	must(s.t, err)
	return successor
}

func reusedID(s *stage) {
	d := s.open(s.url)
	for command, outcome := range map[string]string{"renew": "not_found", "change keys=a": "not_found", "end": "ok"} {
		d.do("create cart keys=seat-12 lease=900", "ok")
		successor := s.replace("cart")
		d.do(command, outcome)
		s.expectSeat(reservation.KeyHeld)
		must(s.t, successor.End(s.t.Context()))
	}
}

// The release that a closing client completes has the token, and spares a successor with the same ID.
func lastRelease(s *stage) {
	s.always(release, badGateway)
	d := s.runImpatient(holdNow)
	d.finish("ok", "indeterminate")
	s.replace(s.seen(create)[0].id)
	failed := len(s.seen(release))
	d.input.Close()
	s.awaitRequests(release, failed+1)
	s.heal()
	d.expect("exit")
	s.expectSeat(reservation.KeyHeld)
	if len(s.responses(release, http.StatusUnauthorized)) > 0 {
		s.t.Error("a release lacked the client's token")
	}
	for _, r := range s.seen(release) {
		if !strings.Contains(r.target, "serial="+s.seen(create)[0].Serial) {
			s.t.Errorf("the release %s lacks the serial", r.target)
		}
	}
}

func similarStatuses(s *stage) {
	d := s.open(s.url)
	d.do("create cart keys=a lease=900", "ok")
	for status, unanswered := range map[int]bool{407: false, 408: true, 409: false, 499: false, 500: true, 501: true, 599: true} {
		s.next(renew, page(status, "<html>Error</html>"))
		d.send("renew")
		if retried := d.expect("done")[0] == "ok"; retried != unanswered {
			s.t.Errorf("the client retried after %d: %t", status, retried)
		}
	}
}

// A client may repeat a refusal without a request, but only for the same semaphore.
func similarSemaphores(s *stage) {
	d := s.open(s.url)
	for _, name := range []string{"door-1", "door-123", "Door-12", "oor-12"} {
		s.heal()
		s.always(create, page(http.StatusTooManyRequests, `{"code":"wait_too_long","detail":"long"}`,
			"Content-Type", "application/problem+json", "Retry-After", "17"))
		d.do("hold semaphore=door-12 max_wait=60", "wait_too_long")
		s.heal()
		d.do("hold semaphore="+name+" max_wait=60", "unknown_semaphore")
	}
}
