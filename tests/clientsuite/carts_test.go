package clientsuite

import (
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func change(s *stage) {
	s.block()
	d := s.open(s.url)
	d.do("create cart keys=a,b lease=900", "ok token=2")
	d.do("change keys=b,seat-12", "unavailable token=2 keys=a,b")
	s.next(patch, afterEffect(cut))
	d.do("change keys=b,c", "ok token=3 keys=b,c")
	if s.state("a") != reservation.KeyFree || s.state("c") != reservation.KeyHeld {
		s.t.Errorf("a is %s and c is %s", s.state("a"), s.state("c"))
	}
}

// A buyer returns to the first selection, which another buyer has taken meanwhile.
func changedCart(s *stage) {
	const creation = "create cart keys=seat-13,seat-12 lease=900"
	d := s.open(s.url)
	d.do(creation, "ok")
	d.do(creation, "ok keys=seat-12,seat-13")
	for _, keys := range []string{"seat-12,seat-13,seat-14", "seat-13", "seat-13,seat-14"} {
		d.do("change keys="+keys, "ok")
		d.do(creation, "conflict")
		d.do("get cart", "ok keys="+keys)
	}
	d.do("change keys=seat-12,seat-13", "ok")
	d.do(creation, "ok keys=seat-12,seat-13")
}

// The caller leaves during an outage. The retries of a later call give a forgotten creation the time to show itself.
func abandonedCreation(s *stage) {
	s.always(create, badGateway)
	d := s.run("create cart keys=seat-12 lease=900 deadline=1")
	d.done("timeout", "indeterminate")
	sent := len(s.seen(create))
	s.next(read, slices.Repeat([]fault{badGateway}, 6)...)
	d.do("get cart", "not_found")
	if later := len(s.seen(create)) - sent; later > 1 { // one may have been in flight
		s.t.Errorf("the creation made %d more attempts after its caller had left", later)
	}
}

// The response to a renewal from before the change arrives after it.
func staleToken(s *stage) {
	stale := make(chan response, 1) // from the first renewal to the second
	s.next(renew, func(x *exchange) {
		r := x.forward(x.request.Context())
		stale <- r
		x.reply(r)
	}, func(x *exchange) { x.reply(<-stale) })
	d := s.open(s.url)
	d.do("create cart keys=a lease=900", "ok")
	d.do("renew", "ok token=1")
	d.do("change keys=b", "ok token=2")
	d.do("renew", "ok token=2 keys=b")
}

func longIDs(s *stage) {
	d := s.open(s.url)
	for _, id := range []string{"user:42", `a?b#c%2Fd+e&f;g\h"<>[]{}|^@`, "...", "%2e%2e", strings.Repeat("%", 128)} {
		d.do("create "+id+" keys=seat-12 lease=900", "ok")
		d.do("renew", "ok")
		_, err := s.direct.Get(s.t.Context(), id)
		must(s.t, err)
		d.do("end", "ok ended=released")
	}
	sent := len(s.seen(anyKind))
	for _, id := range []string{".", "..", "a/b", "é", strings.Repeat("a", 129)} {
		d.do("create "+id+" keys=seat-12", "invalid")
	}
	if len(s.seen(anyKind)) != sent {
		s.t.Error("an invalid ID was sent")
	}
}

func semaphores(s *stage) {
	const door = "shop/door?%+&"
	d := s.open(s.url)
	d.do("admin http://"+s.node.Admin, "ok")
	d.do("semaphore "+door, "unknown_semaphore")
	d.do("pause "+door, "unknown_semaphore")
	d.do("set "+door+" capacity=99999999", "invalid")
	d.do("set "+door+" capacity=1 rate=1000/s", "ok")
	d.do("create first semaphore="+door+" lease=900", "ok semaphore="+door)
	d.do("create second semaphore="+door, "ok semaphore="+door)
	d.do("semaphore "+door, "ok state=open capacity=1 inside=1 waiting=1")
	d.send("delete " + door)
	d.done("conflict", "error")
	d.do("pause "+door, "ok")
	d.do("semaphore "+door, "ok state=paused")
	d.do("close "+door+" reason=sold-out", "ok")
	d.do("semaphore "+door, "ok state=closed reason=sold-out")
	d.do("resume "+door, "ok")
	d.do("set "+door+" capacity=0", "ok")
	d.do("semaphore "+door, "ok state=open capacity=0")

	d.do("set "+door+" message=back-soon", "ok")
	d.do("set "+door+" capacity=2", "ok")
	d.do("semaphore "+door, "ok message=back-soon")
	d.do("set "+door+" message=", "ok")
	d.do("semaphore "+door, "ok message=")

	d.do("set .. capacity=1", "ok")
	d.do("delete ..", "ok")
	d.do("pause ..", "unknown_semaphore")
}
