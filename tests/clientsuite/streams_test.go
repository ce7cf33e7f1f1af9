package clientsuite

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// stall is how long any process may stand still during a scenario.
	stall = 2 * time.Second
	// attemptTimeout is that of H4.
	attemptTimeout = 7 * time.Second
	// refusalTime and busyTime are how long H27 keeps a client from asking for a stream again.
	refusalTime, busyTime = time.Minute, time.Second
	// upgradeTime is how long a dial waits for the response to its upgrade.
	upgradeTime = 2 * time.Second
)

// expectWarnings ends a driver, and checks how often it has logged the fallback. It returns the log.
func (s *stage) expectWarnings(d *driver, want int) string {
	s.t.Helper()
	d.input.Close()
	d.expect("exit")
	log := d.log.String()
	if got := strings.Count(log, "STREAMS.md"); got != want {
		s.t.Errorf("the log points to STREAMS.md %d times, want %d", got, want)
	}
	if strings.Contains(log, s.token) {
		s.t.Error("the log has the token")
	}
	return log
}

// useCart makes each call that a stream carries, except a poll.
func useCart(d *driver) {
	d.t.Helper()
	d.do("create cart keys=a lease=900", "ok")
	d.do("renew", "ok")
	d.do("get cart", "ok")
	d.do("end", "ok")
}

// A stall can make the client give up on its upgrade, so the driver may be replaced.
func streamedCalls(s *stage) {
	var d *driver
	s.await("a cart that uses only a stream", func() bool {
		before := len(s.singles(anyKind))
		d = s.open(s.url)
		useCart(d)
		return len(s.singles(anyKind)) == before
	})
	s.block()
	d.send(holdSeat)
	s.awaitRequests(poll, 1)
	s.unblock()
	d.finish("ok")
	if !s.seen(poll)[0].streamed {
		s.t.Error("the first poll was a single request")
	}
	s.expectWarnings(d, 0)
}

// fallBack plays a proxy that treats every upgrade with f, and returns the client's log. The client may need mostDials to give up.
func (s *stage) fallBack(f fault, mostDials int) string {
	s.onUpgrade(f)
	other := s.newProxy()
	d := s.open(s.url + "," + other.url)
	began := time.Now()
	useCart(d)
	s.await("the end of the upgrades", func() bool { // they outlast their calls
		return !slices.ContainsFunc(s.upgrades(), func(r record) bool { return r.ended.IsZero() })
	})
	linger(s.t.Context(), upgradeTime+shortestPause)
	upgrades := len(s.upgrades())
	d.send(holdNow)
	d.finish("ok")
	if len(other.upgrades())+len(other.seen(anyKind)) > 0 {
		s.t.Error("an attempt failed, and the client moved to the next address")
	}
	dials, later := s.dials(), len(s.upgrades())-upgrades
	if (dials > mostDials || later > 0) && time.Since(began) < refusalTime {
		s.t.Errorf("%d dials, and %d upgrades for the hold; want at most %d and none", dials, later, mostDials)
	}
	return s.expectWarnings(d, 1)
}

// dials counts the upgrades, except for those that were cut on a kept connection. An HTTP library repeats such a request
// within one dial, on each connection that it has kept.
func (s *stage) dials() int {
	singles := s.singles(anyKind)
	return len(slices.DeleteFunc(s.upgrades(), func(upgrade record) bool {
		wasKept := slices.ContainsFunc(singles, func(r record) bool { return r.connection == upgrade.connection })
		return wasKept && upgrade.fault == "(cut)"
	}))
}

func refusedUpgrade(status int) func(*stage) {
	return func(s *stage) {
		log := s.fallBack(page(status, "<html>No stream</html>"), 2) // a stall can make the first dial overdue
		log = strings.ReplaceAll(log, strings.TrimPrefix(s.url, "http://"), "")
		if !strings.Contains(log, fmt.Sprint(status)) {
			s.t.Errorf("the log lacks the status %d", status)
		}
	}
}

func silentUpgrade(s *stage) { s.fallBack(silence, 5) }

func closedUpgrade(s *stage) { s.fallBack(cut, 4) }

func busyUpgrade(s *stage) {
	const mostRounds = 20 // five times busyTime, and load only makes them longer
	s.onUpgrade(badGateway)
	d := s.open(s.url)
	useCart(d)
	s.onUpgrade(acceptStream)
	for round := 0; len(s.seen(anyKind)) == len(s.singles(anyKind)); round++ {
		if round == mostRounds {
			s.t.Fatal("the client has not returned to a stream")
		}
		linger(s.t.Context(), busyTime/4)
		useCart(d)
	}
	upgrades := s.upgrades()
	if took := upgrades[len(upgrades)-1].arrived.Sub(upgrades[0].arrived); len(upgrades) > 3+int(took/busyTime) {
		s.t.Errorf("%d upgrades in %v, want a dial, its successor, a trial, and then one a second", len(upgrades), took)
	}
	s.expectWarnings(d, 0)
}

// The waiter's stream ends, and its next upgrade is never answered.
func silentUpgradeInQueue(s *stage) {
	s.block()
	s.always(poll, func(x *exchange) {
		if x.stream != nil {
			s.onUpgrade(silence)
			cut(x)
		}
		pass(x)
	})
	d := s.run(holdSeat)
	s.await("a single poll", func() bool { return len(s.singles(poll)) > 0 })
	upgrades := s.upgrades()
	unanswered := slices.IndexFunc(upgrades, func(r record) bool { return r.fault != "" })
	if unanswered >= 0 { // otherwise a stall has made the client give up on its first upgrade
		if away := s.singles(poll)[0].arrived.Sub(upgrades[unanswered].arrived); away > pollTimeout+stall {
			s.t.Errorf("the waiter sent no poll for %v", away)
		}
	}
	s.unblock()
	s.finishInPlace(d)
}

// The first member answers neither the upgrade nor the single request, and both together get the time of one attempt.
func frozenMember(s *stage) {
	s.onUpgrade(silence)
	s.always(anyKind, silence)
	healthy := s.newProxy()
	healthy.onUpgrade(badGateway) // no cause for a warning, even after a stall
	var d *driver
	s.await("a call that leaves the member after one attempt", func() bool {
		d = s.open(s.url + "," + healthy.url)
		began := time.Now()
		d.do("create cart keys=a lease=900", "ok")
		return time.Since(began) < attemptTimeout+700*time.Millisecond
	})
	s.expectWarnings(d, 0)
}

// A proxy accepts the upgrade, but passes no line.
func brokenStream(s *stage) {
	s.always(anyKind, func(x *exchange) {
		if x.stream != nil {
			cut(x)
		}
		pass(x)
	})
	s.finishInPlace(s.run(holdNow))
}

// The bye precedes the reply to the creation, so the client knows of it before its release.
func bye(s *stage) {
	s.always(create, func(x *exchange) {
		if x.stream != nil {
			x.stream.sayBye()
		}
		pass(x)
	})
	s.await("a hold on streams", func() bool { // a stall can make the client give up on an upgrade
		before := len(s.seen(anyKind))
		s.run(holdNow).finish("ok")
		calls := s.seen(anyKind)[before:]
		if len(calls) != 2 {
			s.t.Fatalf("%d calls, want 2", len(calls))
		}
		if !calls[0].streamed || !calls[1].streamed {
			return false
		}
		if calls[0].connection == calls[1].connection {
			s.t.Fatal("the release used the retired stream")
		}
		s.await("the end of the retired stream", func() bool {
			return slices.ContainsFunc(s.upgrades(), func(r record) bool { return r.connection == calls[0].connection && !r.ended.IsZero() })
		})
		return true
	})
}

// A creation is canceled while a background release waits for its response. A stall can make that time out, so a round may be repeated.
func loneCancellation(s *stage) {
	var hasReturned atomic.Bool
	var waiting atomic.Pointer[http.Request]
	s.always(release, func(x *exchange) {
		if !hasReturned.Load() {
			badGateway(x)
			return
		}
		waiting.Store(x.request)
		silence(x)
	})
	d := s.runImpatient(holdSeat)
	d.finish("ok", "indeterminate")
	hasReturned.Store(true)
	s.always(create, silence)
	s.await("a release that outlasts another call's cancellation", func() bool {
		bystander := waiting.Load()
		if bystander == nil || bystander.Context().Err() != nil {
			return false
		}
		d.send("create cart keys=a lease=900 cancel=1")
		d.done("timeout", "indeterminate")
		s.await("the cancellation", func() bool {
			return !slices.ContainsFunc(s.seen(create), func(r record) bool { return r.ended.IsZero() })
		})
		d.do("get cart", "not_found")
		return bystander.Context().Err() == nil && waiting.Load() == bystander
	})
}
