package clientsuite

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// A stall can make a hold miss its last poll, so the hold is repeated. The first round also opens the connection.
func serverEndsWait(s *stage) {
	const wait = 2 * time.Second
	s.block()
	d := s.open(s.url)
	s.await("a wait that ends without a DELETE or a new connection", func() bool {
		releases, connections := len(s.seen(release)), s.connections.Load()
		began := time.Now()
		d.send(holdSeat + " wait=2")
		outcome := d.expect("done")
		if took := time.Since(began); outcome[0] != "timeout" || took < wait {
			s.t.Fatalf("the hold returned %q after %v, want a timeout after %v", outcome, took, wait)
		}
		unchanged := len(s.seen(release)) == releases && s.connections.Load() == connections
		return unchanged && slices.Contains(outcome, "outage=false")
	})
	s.unblock()
	s.awaitFreeSeat()
}

// The key is freed when a hold has used most of its wait. Load can only make its last poll end later, so that check is strict.
// A stall can make the client miss that poll or its response, so the hold is repeated.
func punctualHolds(s *stage) {
	d := s.open(s.url)
	for _, round := range []struct{ seconds, share float64 }{{2, 0.9}, {1, 0.99}, {2, 0.99}} {
		s.await("a grant at the end of the wait", func() bool {
			s.heal()
			s.awaitFreeSeat()
			s.block()
			free := sync.OnceFunc(s.unblock)
			defer free()
			s.always(anyKind, freeInLastPoll(time.Now().Add(seconds(round.seconds*round.share)), free))
			d.send(fmt.Sprintf("%s wait=%v", holdSeat, round.seconds))
			return d.completes()
		})
	}
}

// freeInLastPoll keeps a last poll back until the key is free.
func freeInLastPoll(at time.Time, free func()) fault {
	return func(x *exchange) {
		if x.request.Header.Get("Ticketing-Leave") != "" {
			wait, _ := strconv.ParseFloat(x.request.URL.Query().Get("wait"), 64) // 0 if absent
			if early := time.Until(at) - seconds(wait); early > 0 {
				x.proxy.t.Errorf("the last poll ends %v before the key is freed", early)
			}
			linger(x.request.Context(), time.Until(at))
			free()
		}
		pass(x)
	}
}

// The proxy plays a server that does not know the header.
func ignoredLeave(s *stage) {
	s.block()
	s.always(anyKind, func(x *exchange) {
		x.request.Header.Del("Ticketing-Leave")
		pass(x)
	})
	s.run(holdSeat + " wait=3").done("timeout")
	s.awaitRequests(release, 1)
	s.await("the waiter to leave", s.gone)
}

// The server ends the wait, but that response is lost.
func lostLeave(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		if x.request.Header.Get("Ticketing-Leave") == "" {
			pass(x)
			return
		}
		afterEffect(cut)(x)
	})
	s.run(holdSeat + " wait=3").done("timeout")
	s.await("the waiter to leave", s.gone)
}

func waitTooLong(s *stage) {
	admin, err := reservation.NewAdmin("http://"+s.node.Admin, reservation.Options{Token: adminToken})
	must(s.t, err)
	defer admin.Close()
	must(s.t, admin.SetSemaphore(s.t.Context(), "door", reservation.Controls{Capacity: new(1), OpenAt: time.Now().Add(time.Hour)}))

	d := s.run("hold semaphore=door max_wait=60")
	d.done("wait_too_long")
	d.do("hold semaphore=door max_wait=60 queue=false", "unavailable")
	s.next(create, page(http.StatusTooManyRequests, `{"code":"wait_too_long","detail":"long"}`,
		"Content-Type", "application/problem+json", "Retry-After", "17"))
	d.do("hold semaphore=other max_wait=60", "wait_too_long error_retry_after=17")
	d.do("create a semaphore=door max_wait=60", "wait_too_long")
	d.do("hold keys=seat-12 queue=true max_wait=60", "invalid")
	if n := len(s.responses(create, http.StatusAccepted)); n > 0 {
		s.t.Fatalf("%d refused buyers have queued", n)
	}

	// Neither the server nor a remembered refusal may turn away a more patient buyer.
	d.send("hold semaphore=door max_wait=7200 wait=3")
	d.done("timeout")
	d.do("create b semaphore=door", "ok state=waiting")
}

// No attempt lasts long enough to time out.
func silentMember(s *stage) {
	s.always(anyKind, silence)
	for _, limit := range []string{"deadline=3", "cancel=3"} {
		healthy := s.newProxy()
		d := s.launch(s.url + "," + healthy.url)
		d.send("create a keys=seat-12 lease=900 " + limit)
		d.done("timeout", "indeterminate")
		d.do("create a keys=seat-12 lease=900 "+limit, "ok")
	}
}

// A stall can make a healthy member look silent, so a round may be repeated.
func leavingBuyers(s *stage) {
	s.block()
	other := s.newProxy()
	d := s.open(s.url + "," + other.url)
	s.await("three departures without a change of member", func() bool {
		here, there := len(s.seen(anyKind)), len(other.seen(anyKind))
		for _, limit := range []string{"cancel=1", "deadline=2", "wait=1"} {
			d.send(holdSeat + " " + limit)
			d.done("timeout")
		}
		return len(s.seen(anyKind)) == here || len(other.seen(anyKind)) == there
	})
}

func missingTLS(s *stage) {
	secured := httptest.NewUnstartedServer(nil)
	secured.Config.ErrorLog = log.New(io.Discard, "", 0)
	secured.StartTLS()
	defer secured.Close()
	address := "http://" + secured.Listener.Addr().String()
	d := s.open(address)
	d.do("admin "+address, "ok")
	for _, command := range []string{"create a keys=" + seat, "pause door"} {
		s.await("an error that names TLS", func() bool { // the server's reset can overtake its response
			d.send(command)
			return strings.Contains(strings.Join(d.expect("done"), " "), "requires TLS")
		})
	}
}
