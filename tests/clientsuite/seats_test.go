package clientsuite

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// take puts keys into another buyer's cart.
func (s *stage) take(keys ...string) *reservation.Reservation {
	s.t.Helper()
	cart, err := s.direct.Create(s.t.Context(), reservation.NewID(), reservation.Request{Keys: keys, Lease: 15 * time.Minute})
	must(s.t, err)
	return cart
}

func (s *stage) expectRequests(k kind, want int) {
	s.t.Helper()
	if got := len(s.seen(k)); got != want {
		s.t.Errorf("%d requests of the kind %s, want %d", got, k, want)
	}
}

func jsonPage(status int, body string) fault {
	return page(status, body, "Content-Type", "application/json")
}

func seatMap(s *stage) {
	d := s.open(s.url)
	d.do(`map keys=a,b,c,a,é"\`, "ok")
	d.do("states", "ok states=fffff")
	first := s.take("a")
	s.take(`é"\`)
	_, err := s.direct.Create(s.t.Context(), "waiter", reservation.Request{Keys: []string{"c", `é"\`}, Queue: new(true)})
	must(s.t, err)
	d.do("states", "ok states=hfqhh")
	must(s.t, first.End(s.t.Context()))
	s.next(readMap, cut, badGateway)
	d.do("states", "ok states=ffqfh")
	s.expectRequests(postMap, 1)
	if s.way == onStreams && !s.seen(readMap)[0].streamed {
		s.t.Error("the map was not read on the stream")
	}
}

func forgottenMap(s *stage) {
	d := s.open(s.url)
	d.do("map keys=a,b", "ok")
	d.do("states", "ok states=ff")
	s.take("b")
	s.next(readMap, jsonPage(http.StatusNotFound, `{"code":"unknown_map"}`))
	d.do("states", "ok states=fh")
	d.do("states", "ok states=fh")
	s.expectRequests(postMap, 2)
}

// No letter may come from a response that lacks one, or has one too many.
func incompleteMap(s *stage) {
	d := s.open(s.url + " retry=1")
	for _, body := range []string{`{"id":"x","states":"f"}`, `{"id":"x","states":"fff"}`, `{"id":"x"}`} {
		for _, k := range []kind{postMap, readMap} {
			d.do("map keys=a,b", "ok")
			if k == readMap {
				d.do("states", "ok states=ff")
			}
			s.always(anyKind, jsonPage(http.StatusOK, body))
			d.send("states")
			d.done("error", "indeterminate", "invalid")
			s.heal()
		}
	}
}

// These seats exceed the limit of one body.
func largeMap(s *stage) {
	const seats = 90_000
	want := []byte(strings.Repeat("f", seats))
	d := s.open(s.url)
	d.do(fmt.Sprint("map seats=", seats), "ok")
	for _, taken := range []int{0, seats / 2, seats - 1} {
		s.take(fmt.Sprint("seat-", taken))
		want[taken] = 'h'
		d.send("states")
		if got := d.expect("done"); len(got) < 2 || got[1] != "states="+string(want) {
			s.t.Fatalf("after seat %d was taken, the driver printed %.100q", taken, got)
		}
	}
	s.expectRequests(postMap, 2)
}

func rawPick(s *stage) {
	const lists = " pick=2 from=a1,a2,a3/b1/c1,c2,c3 lease=900"
	s.take("a2")
	d := s.open(s.url)
	s.next(create, afterEffect(cut))
	d.do("create first"+lists, "ok keys=c1,c2")
	d.do("create first"+lists, "ok keys=c1,c2")
	d.do("create second"+lists, "unavailable")
	d.do("create first pick=2 from=d1,d2 lease=900", "conflict")
	d.do("create second pick=17 from=d1,d2", "invalid")
	if s.state("c3") != reservation.KeyFree {
		s.t.Error("a repeat has taken another seat")
	}
}

func bestSeats(s *stage) {
	const pair = " count=2 rows=a1,a2,a3,a4/b1,b2,b3 lease=900 sold=a2"
	d := s.open(s.url)
	d.do("map keys=b1,b2,b3,a1,a2,a3,a4", "ok")
	s.take("b1")
	d.do("pick first"+pair, "ok keys=a3,a4")
	d.do("pick first"+pair, "ok keys=a3,a4")
	s.next(create, afterEffect(cut))
	d.do("pick second"+pair, "ok keys=b2,b3")
	d.do("pick second"+pair, "ok keys=b2,b3")

	sent := len(s.seen(create))
	d.do("pick third"+pair, "unavailable")
	d.do("pick first"+pair+",a3", "conflict")
	d.do("pick third count=2 rows=a1,z9", "invalid")
	s.expectRequests(create, sent)
}

// Other buyers take all candidates while the pick is on its way.
func overtakenPick(s *stage) {
	s.next(create, func(x *exchange) {
		for row := range 100 {
			keys := make([]string, 10)
			for i := range keys {
				keys[i] = fmt.Sprint("seat-", 10*row+i)
			}
			_, err := s.direct.Create(x.request.Context(), fmt.Sprint("row-", row), reservation.Request{Keys: keys, Lease: 15 * time.Minute})
			if err != nil {
				s.t.Error(err)
			}
		}
		pass(x)
	})
	d := s.open(s.url)
	d.do("map seats=1100", "ok")
	d.do("pick cart count=2 row_length=10 lease=900", "ok keys=seat-1000,seat-1001")
}

// The sale comes at the end of the cart's lease. The client then exits, which must neither wait for the cart nor release it.
func retiredCart(s *stage) {
	d := s.open(s.url)
	d.do("create cart keys=seat-12 lease=20", "ok")
	d.do("retire", "ok")
	s.await("a renewal", func() bool { return len(s.responses(renew, http.StatusOK)) > 0 })
	must(s.t, d.input.Close())
	d.expect("exit")
	s.frozen.Advance(29 * time.Second)
	s.expectSeat(reservation.KeyHeld)
	s.frozen.Advance(2 * time.Second)
	s.expectSeat(reservation.KeyFree)
}

// The sale is finished, so no error may reach the caller.
func retiredInOutage(s *stage) {
	d := s.open(s.url + " retry=1")
	d.do("create cart keys=seat-12 lease=20", "ok")
	s.always(anyKind, jsonPage(http.StatusNotFound, `{"code":"not_found"}`))
	d.do("retire", "ok")
	s.heal()
	d.do("create other keys=seat-13 lease=20", "ok")
	s.always(anyKind, badGateway)
	d.do("retire", "ok")
}

func retiredCartEnds(s *stage) {
	d := s.open(s.url)
	d.do("create cart keys=seat-12 lease=900", "ok")
	sold := time.Now()
	d.do("retire", "ok")
	s.awaitFreeSeat()
	if kept := time.Since(sold); kept < 30*time.Second {
		s.t.Errorf("the cart was kept for only %v", kept)
	}
	if !strings.Contains(s.seen(release)[0].target, "serial=") {
		s.t.Error("the release has no serial")
	}
}
