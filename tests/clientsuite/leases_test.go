package clientsuite

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// replyDelay is how late a scripted reply is. A slow machine only adds to it, so it can hide an overestimate but not cause one.
const replyDelay = 300 * time.Millisecond

// remaining sends a command, expects an outcome, and returns the seconds of the lease that the driver prints.
func (d *driver) remaining(command, outcome string) float64 {
	d.t.Helper()
	d.send(command)
	words := d.expect("done")
	if words[0] != outcome {
		d.t.Fatalf("%s: got %q, want %s", command, words, outcome)
	}
	for _, word := range words {
		if text, found := strings.CutPrefix(word, "expires_in_seconds="); found {
			left, err := strconv.ParseFloat(text, 64)
			must(d.t, err)
			return left
		}
	}
	d.t.Fatalf("%s: the driver printed no lease in %q", command, words)
	return 0
}

// reservationPage reports the reservation "cart" in a state, with that many seconds left.
func reservationPage(state string, left float64) fault {
	body := fmt.Sprintf(`{"id":"cart","serial":"1","state":%q,"keys":["a"],"token":"1","expires_in_seconds":%g}`, state, left)
	return page(http.StatusOK, body, "Content-Type", "application/json")
}

func problemPage(status int, code string) fault {
	return page(status, `{"code":"`+code+`","detail":"scripted"}`, "Content-Type", "application/problem+json")
}

func late(f fault) fault {
	return func(x *exchange) {
		linger(x.request.Context(), replyDelay)
		f(x)
	}
}

// Each reply reports a longer lease than the one before, and a shorter one than was asked for.
func lateReplies(s *stage) {
	d := s.open(s.url)
	lease := 0.1 // the fraction exposes a client that rounds up
	for _, retried := range []bool{false, true} {
		for _, command := range []string{"create cart keys=a lease=3000", "renew", "renew lease=3000", "change keys=a", "get cart"} {
			lease += 200
			s.heal()
			if retried {
				s.next(anyKind, badGateway)
			}
			s.always(anyKind, late(reservationPage("held", lease)))
			left := d.remaining(command, "ok")
			if most := lease - replyDelay.Seconds(); left > most || left < most-patience.Seconds() {
				s.t.Errorf("%s (retried: %t) left %.3f s, want just under %.3f s", command, retried, left, most)
			}
		}
	}
}

// Only a reply that says "held" gives a lease, and only until the reservation ends.
func noLease(s *stage) {
	d := s.open(s.url + " retry=4")
	expect := func(reply fault, command, outcome string, most float64) {
		s.t.Helper()
		s.heal()
		s.always(anyKind, reply)
		if left := d.remaining(command, outcome); left > most {
			s.t.Errorf("%s ended as %s and left %.3f s, want at most %g s", command, outcome, left, most)
		}
	}
	notHeld := "ok"
	if s.client.findsOnlyCarts {
		expect(reservationPage("held", 0), "get cart", "ok", 0)
		notHeld = "error"
	}
	expect(reservationPage("waiting", 900), "get cart", notHeld, 0)
	expect(reservationPage("offered", 900), "get cart", notHeld, 0)
	expect(reservationPage("held", 100), "renew lease=900", "ok", 100)
	expect(problemPage(http.StatusConflict, "unavailable"), "change keys=b", "unavailable", 100)
	expect(badGateway, "renew lease=900", "indeterminate", 100)
	expect(problemPage(http.StatusNotFound, "not_found"), "renew", "not_found", 0)

	expect(reservationPage("held", 100), "get cart", "ok", 100)
	expect(badGateway, "end", "indeterminate", 0)
}

// expectLossByOwnCount lets the block of a hold return as soon as the seat is free. No response reveals the loss.
func (s *stage) expectLossByOwnCount(command string) {
	s.t.Helper()
	s.always(renew, badGateway)
	s.always(release, page(http.StatusNoContent, ""))
	d := s.run(command)
	d.expect("held")
	s.awaitFreeSeat()
	d.send("return")
	d.done("lost")
}

// The delay is longer than the margin of H14, and shorter than the timeout of the renewal.
func lateRenewal(s *stage) {
	s.next(renew, delayReply(2*time.Second))
	s.expectLossByOwnCount("hold keys=seat-12 lease=9")
}

func lateFirstReply(s *stage) {
	s.next(create, delayReply(2*time.Second))
	s.expectLossByOwnCount("hold keys=seat-12 lease=9")
}

// The poll that tightens the bound of H11 is late too.
func lateSecondPoll(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		s.unblock()
		delayReply(2 * time.Second)(x)
	})
	s.expectLossByOwnCount("hold keys=seat-12 queue=true lease=9 claim=30 idle=60")
}

// suspend stops a driver until the seat is free. The driver finds the command waiting when it continues.
func (s *stage) suspend(d *driver, command string) {
	s.t.Helper()
	must(s.t, syscall.Kill(-d.cmd.Process.Pid, syscall.SIGSTOP))
	s.awaitFreeSeat()
	d.send(command)
	must(s.t, syscall.Kill(-d.cmd.Process.Pid, syscall.SIGCONT))
}

func suspendedHolder(s *stage) {
	s.always(renew, silence)
	s.always(release, page(http.StatusNoContent, ""))
	d := s.run("hold keys=seat-12 lease=6")
	d.expect("held")
	s.suspend(d, "return")
	d.done("lost")
}

// The driver prints the lease after a rejected change, whose response says nothing about it.
func expiredCart(s *stage) {
	s.always(patch, problemPage(http.StatusConflict, "unavailable"))
	d := s.open(s.url)
	d.do("create cart keys=seat-12 lease=1", "ok")
	s.awaitFreeSeat()
	if left := d.remaining("change keys=a", "unavailable"); left > 0 {
		s.t.Errorf("the seat is free, and the cart has %.3f s left", left)
	}
}
