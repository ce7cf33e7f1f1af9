package clientsuite

import (
	"net/http"
	"strings"
)

// operate sends a request to the admin API.
func (s *stage) operate(method, path, body string) {
	s.t.Helper()
	req, err := http.NewRequest(method, "http://"+s.node.Admin+path, strings.NewReader(body))
	must(s.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + adminToken}, "Content-Type": {"application/json"}}
	resp, err := s.transport.RoundTrip(req)
	must(s.t, err)
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		s.t.Fatalf("%s %s: %s", method, path, resp.Status)
	}
}

// remove ends the client's first reservation as an operator.
func (s *stage) remove() {
	s.t.Helper()
	s.operate(http.MethodDelete, "/reservations/"+s.seen(create)[0].id, "")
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
	s.remove()
	d.done("not_found")
	if n := len(s.seen(create)); n != 1 {
		s.t.Errorf("%d creations, want 1", n)
	}
}

// The block ends long before the first renewal is due.
func lostAtRelease(s *stage) {
	d := s.run(holdSeat)
	d.expect("held")
	s.remove()
	d.send("return")
	d.done("lost")
}

func expiredAfterBlock(s *stage) {
	s.always(release, badGateway)
	d := s.run("hold keys=seat-12 lease=4")
	d.expect("held")
	d.send("return")
	s.awaitFreeSeat()
	s.heal()
	d.done("ok")
}

// The proxy imitates a 1.1 server.
func oldServer(s *stage) {
	problem := func(status int, code string) fault {
		return page(status, `{"code":"`+code+`","detail":"old"}`, "Content-Type", "application/problem+json")
	}
	s.always(release, afterEffect(page(http.StatusNoContent, "")))
	s.always(patch, problem(http.StatusMethodNotAllowed, "method_not_allowed"))
	s.always(read, problem(http.StatusNotFound, "unknown_route"))
	d := s.run(holdSeat)
	d.finish("ok")
	d.do("semaphore door", "unsupported")
	d.do("create a keys=seat-12 lease=900", "ok")
	d.do("change seat-13", "unsupported keys=seat-12")
	d.do("end", "ok ended=")

	d.do("create b keys=seat-12 lease=900", "ok")
	s.next(renew, problem(http.StatusNotFound, "not_found"))
	d.do("renew", "not_found ended=")
	if n := len(s.seen(patch)) + len(s.seen(read)); n != 2 {
		s.t.Errorf("%d unsupported requests, want 2", n)
	}
}
