package clientsuite

import (
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// forceRelease frees the seat as an operator.
func (s *stage) forceRelease(token string) {
	s.t.Helper()
	req, err := http.NewRequest(http.MethodPost, "http://"+s.node.Admin+"/keys/"+seat+"/release", strings.NewReader(`{"why":"test","token":`+token+`}`))
	must(s.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + adminToken}, "Content-Type": {"application/json"}}
	resp, err := s.transport.RoundTrip(req)
	must(s.t, err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		s.t.Fatalf("forced release: %s", resp.Status)
	}
}

func ended(s *stage) {
	d := s.open(s.url)
	d.do("create a keys=seat-12 lease=900", "ok ended=")
	d.do("end", "ok ended=released")

	d.do("create b keys=seat-12 lease=1", "ok")
	s.awaitFreeSeat()
	d.do("renew", "not_found ended=expired")

	d.do("create c keys=seat-12 lease=1", "ok")
	s.awaitFreeSeat()
	d.do("end", "ok ended=expired")

	d.do("create d keys=seat-12 lease=900", "ok")
	s.next(release, page(http.StatusNoContent, "", "Ticketing-Ended", "novel"))
	d.do("end", "ok ended=novel")
}

func removedWaiter(s *stage) {
	s.block()
	d := s.run(holdSeat)
	s.awaitRequests(poll, 1)
	attempts := len(s.seen(create))
	admin, err := reservation.NewAdmin(s.node.Admin, reservation.Options{Token: adminToken})
	must(s.t, err)
	defer admin.Close()
	_, err = admin.Remove(s.t.Context(), reservation.Target{ID: s.seen(create)[0].id}, "test")
	must(s.t, err)
	d.done("not_found")
	if n := len(s.seen(create)) - attempts; n != 0 {
		s.t.Errorf("%d creations after the removal", n)
	}
}

// The block ends long before the first renewal is due.
func lostAtRelease(s *stage) {
	d := s.run(holdSeat)
	s.forceRelease(d.expect("held")[0])
	d.send("return")
	d.done("lost")
}

func expiredAfterBlock(s *stage) {
	s.always(release, badGateway)
	d := s.run("hold keys=seat-12 lease=8")
	d.expect("held")
	d.send("return")
	s.awaitFreeSeat()
	s.heal()
	d.done("ok")
}
