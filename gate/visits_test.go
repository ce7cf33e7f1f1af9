package gate

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func (s *site) wantLease(b *gatetest.Browser, lease time.Duration) {
	s.t.Helper()
	s.settle()
	v := s.gates[0].room.cookies.Read([]string{b.Cookie}).Visitor
	sent := time.Now()
	r, err := s.server.Reservations().Get(s.t.Context(), v.Reference())
	must(s.t, err)
	left := r.Remaining() // counts down in real time
	if slack := time.Since(sent) + lease/500; left > lease+slack || left < lease-slack {
		s.t.Fatalf("the lease has %v left, want %v", left, lease)
	}
}

func TestRequestsRenewAtMostEvery30Seconds(t *testing.T) {
	s := newSite(t, 1)
	b := s.gate().admitted()
	for range 2 {
		s.advance(29 * time.Second)
		passes(b)
		s.wantLease(b, DefaultVisit-29*time.Second)
		s.advance(time.Second)
		passes(b)
		s.wantLease(b, DefaultVisit)
	}
	s.advance(time.Minute)
	b.Send("GET", "/static/shop.css", fetch)
	s.wantLease(b, DefaultVisit)
}

func TestVisitEndsAtMaxVisit(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b := g.browser()
	b.Send("GET", "/", navigate)
	replayed := g.as(b)
	b.Visit("/")
	for range 5 {
		s.advance(10 * time.Minute)
		equal(t, "passes", passes(b), true)
	}
	s.wantLease(b, 10*time.Minute)
	replayed.Visit("/")
	equal(t, "cookie after a replay of an earlier one", replayed.Cookie, b.Cookie)

	s.advance(10*time.Minute + queue.GracePeriod - time.Second)
	equal(t, "passes in the grace period", passes(b), true)
	s.wantRoom(0, 0)
	s.advance(time.Second)
	g.admitted()
	equal(t, "passes after it", passes(g.as(b)), false)
	equal(t, "passes at a new gate", passes(s.gate().as(b)), false)

	s.advance(time.Second)
	g.room.sweep(t.Context())
	want(t, b.Navigate("POST", "/order"), 429, "an earlier attempt may have", "Your time in the shop ran out", `"state":"waiting"`)
	equal(t, "orders", len(s.shop.Orders()), 0)
}

func TestCheckoutOutlivesItsPermit(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate(func(c *Config) { c.Done = "" })
	b := g.admitted()
	s.advance(DefaultVisit + time.Minute)
	s.wantRoom(0, 0)
	s.pause()
	want(t, b.Navigate("POST", "/order"), 200, "Thank you")
	s.advance(queue.GracePeriod - time.Minute - 10*time.Second)
	equal(t, "passes in the grace period", passes(b), true)
	s.advance(10 * time.Second)
	equal(t, "cause after it", b.Poll().Ended, "expired")
	s.wantRoom(0, 0)
	equal(t, "passes after it", passes(b), false)
	s.wantRoom(0, 1)
}

func TestOldTicketSkipsNoQueue(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b := g.admitted()
	s.advance(DefaultVisit + queue.GracePeriod)
	s.wantRoom(0, 0)
	s.pause()
	g.room.sweep(t.Context())
	equal(t, "passes at the gate that admitted it", passes(g.as(b)), false)

	// A gate that has never seen the ticket lets it pass only until the server responds.
	for _, uri := range []string{"/", "/thanks?order=1"} {
		stranger := s.gate().as(b)
		want(t, stranger.Send("GET", uri, navigate), 200)
		s.settle()
		equal(t, "passes after "+uri, passes(stranger), false)
	}
}

func TestForgottenEndingRevivesNoExpiredVisit(t *testing.T) {
	s := newSite(t, 1)
	forgetful := clienttest.NewServer(t)
	forgetful.URL() // listens until the gates have stopped
	forgetful.SetSemaphore("door", 0)
	b := s.gate().admitted()
	s.advance(DefaultVisit + queue.GracePeriod)
	s.connect(forgetful)
	restarted := s.gate().as(b)
	passes(restarted)
	s.settle()
	equal(t, "passes once the server has responded", passes(restarted), false)
}

func TestRemovedVisitorGetsNoGrace(t *testing.T) {
	s := newSite(t, 2)
	g := s.gate()
	active, silent := g.admitted(), g.admitted()
	socket := g.dial("GET /socket HTTP/1.1\nHost: shop\nCookie: " + silent.Cookie + "\n" + socketHeaders)
	want(t, socket.response(), 101)
	s.pause()
	for _, b := range []*gatetest.Browser{active, silent} {
		_, err := s.server.Admin().Remove(t.Context(), reservation.Target{ID: b.Poll().ID}, "bot")
		must(t, err)
	}
	s.advance(queue.RenewInterval)
	passes(active)
	s.settle()
	equal(t, "an active visitor passes", passes(active), false)
	g.room.sweep(t.Context())
	equal(t, "a silent visitor's cause", silent.Poll().Ended, "removed")
	equal(t, "a silent visitor passes", passes(silent), false)
	_, err := socket.in.ReadByte()
	equal(t, "read on its WebSocket", err, io.EOF)
}

// restartAfterRemoval returns a new gate, and two admitted buyers that it has not seen. An operator has removed the first.
func restartAfterRemoval(t *testing.T) (restarted *testGate, removed, inside *gatetest.Browser) {
	t.Helper()
	s := newSite(t, 2)
	g := s.gate()
	removed, inside = g.admitted(), g.admitted()
	_, err := s.server.Admin().Remove(t.Context(), reservation.Target{ID: removed.Poll().ID}, "tester")
	must(t, err)
	s.pause()
	s.advance(queue.RenewInterval)

	restarted = s.gate()
	return restarted, removed, inside
}

func TestRestartGivesARemovedVisitorNoOrder(t *testing.T) {
	restarted, removed, inside := restartAfterRemoval(t)
	var writes sync.WaitGroup
	for range 20 {
		writes.Go(func() { // ends with its requests
			if passes(restarted.as(removed)) || !passes(restarted.as(inside)) {
				t.Error("want only the buyer who is inside to pass")
			}
		})
	}
	writes.Wait()
}

func TestThankYouCheckGivesARemovedVisitorNoOrder(t *testing.T) {
	restarted, removed, inside := restartAfterRemoval(t)
	post := []string{"X-Forwarded-Method: POST", "X-Forwarded-Uri: /thanks?order=1"}
	want(t, restarted.as(removed).Send("GET", checkRoute, post...), 429)
	want(t, restarted.as(inside).Send("GET", checkRoute, post...), 200)
}

func TestConfirmingRenewsNothing(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b := g.admitted()
	s.advance(10 * time.Minute)
	g.room.sweep(t.Context())
	s.wantLease(b, DefaultVisit-10*time.Minute)
}

func TestDone(t *testing.T) {
	s := newSite(t, 1)
	g, other := s.gate(), s.gate()
	b := g.admitted()
	want(t, b.Visit("/thanks"), 200)
	want(t, b.Visit("/?next=/thanks?order=1"), 200)
	want(t, b.Send("GET", "/thanks?order=1", navigate, "Sec-Purpose: prefetch"), 200)
	s.wantRoom(1, 0)
	want(t, b.Visit("/thanks?order=1"), 200, "Thank you")
	s.wantRoom(0, 0)

	s.advance(queue.GracePeriod - time.Second)
	want(t, b.Visit("/thanks?order=1"), 200, "Thank you")
	equal(t, "passes at a gate that has yet to learn of the end", passes(other.as(b)), true)
	s.advance(time.Second)
	for _, visitor := range []*gatetest.Browser{b, g.browser()} {
		want(t, visitor.Visit("/thanks?order=1"), 429, "Your visit has ended")
		s.pause()
		want(t, visitor.Navigate("POST", "/thanks?order=1"), 429, "Your visit has ended", "an earlier attempt may have")
	}
	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	equal(t, "passes at the other gate", passes(other.as(b)), false)
	equal(t, "a script of the thank-you page passes", passes(b), false)
	s.wantRoom(0, 0)
	want(t, b.Visit("/"), 200)
}

func TestDoneIsMatchedBeforeTheOpenList(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate(func(c *Config) { c.Open = []string{"/thanks"} })
	want(t, g.admitted().Visit("/thanks?order=1"), 200)
	want(t, g.browser().Visit("/thanks?order=1"), 200)
	s.wantRoom(0, 0)
}

func TestDoneOutlastsAnElection(t *testing.T) {
	s := newSite(t, 1)
	b := s.gate().admitted()
	server := *s.api.Load()
	var calls atomic.Int32
	s.replaceServer(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && calls.Load() < 3 {
			calls.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		server.ServeHTTP(w, r)
	})
	want(t, b.Visit("/thanks?order=1"), 200)
	s.wantRoom(0, 0)
}

func TestOutage(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	inside, waiting, late := g.admitted(), g.waiter(), g.browser()
	before, cookie := waiting.Poll(), waiting.Cookie
	s.failWith(http.StatusServiceUnavailable)
	s.advance(time.Minute)
	equal(t, "an admitted buyer passes", passes(inside), true)
	equal(t, "and at a gate that starts now", passes(s.gate().as(inside)), true)
	want(t, waiting.Visit("/"), 429, "temporarily unavailable", "you keep it", before.ID)
	want(t, late.Visit("/"), 429, `"state":"outage"`)
	equal(t, "the waiter's cookie", waiting.Cookie, cookie)
	want(t, (&gatetest.Browser{T: t, URL: g.monitoring}).Send("GET", "/readyz"), 200)

	s.failWith(http.StatusTooManyRequests)
	equal(t, "state at the server's limit", late.Poll().State, queue.StateFull)

	s.connect(s.server)
	equal(t, "state of the late buyer, who joins by polling", late.Poll().State, queue.StateWaiting)
	equal(t, "ahead of the waiter", *waiting.Poll().Ahead, 0)
	equal(t, "ahead of the late buyer", *late.Poll().Ahead, 1)
}

func TestSilentServerDelaysNoAdmittedBuyer(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b, waiting := g.admitted(), g.waiter()
	release := make(chan struct{})
	defer close(release)
	s.replaceServer(func(http.ResponseWriter, *http.Request) { <-release })
	s.advance(time.Minute)

	// Neither the renewal nor the release gets a response.
	want(t, b.Visit("/checkout"), 200)
	started := s.gate(func(c *Config) { c.timeouts.firstCheck = 0 }) // the default
	equal(t, "a write passes at a gate that starts now", passes(started.as(b)), true)
	want(t, b.Navigate("POST", "/order"), 200, "Thank you")

	impatient := s.gate(func(c *Config) { c.timeouts.call = 10 * time.Millisecond }).as(waiting)
	equal(t, "state", impatient.Poll().State, queue.StateOutage)
	equal(t, "state in a long poll", impatient.Send("POST", pollRoute+"?wait").Place().State, queue.StateOutage)
}

func TestLostServerStateEndsNoVisit(t *testing.T) {
	s := newSite(t, 1)
	blank := clienttest.NewServer(t)
	blank.URL() // listens until the gate has stopped
	g := s.gate()
	inside, waiting := g.admitted(), g.waiter()
	s.connect(blank)
	equal(t, "state without a semaphore", waiting.Poll().State, queue.StateOutage)

	// Serials start again, and this one ends with the cause released.
	blank.SetSemaphore("door", 1)
	want(t, g.admitted().Visit("/thanks?order=1"), 200)
	for range 5 {
		s.advance(10 * time.Minute)
		equal(t, "passes", passes(inside), true)
	}
	s.settle()
	equal(t, "state once there is one", waiting.Poll().State, queue.StateAdmitted)
}

func TestControls(t *testing.T) {
	s := newSite(t, 0)
	g, admin := s.gate(), s.server.Admin()
	must(t, admin.SetSemaphore(t.Context(), "door", reservation.Controls{OpenAt: s.server.Now().Add(10 * time.Minute), Shuffle: new(true)}))
	b := g.browser()
	page := b.Visit("/")
	want(t, page, 429, "has not started yet", "about 10 min", `<noscript><meta http-equiv="refresh"`)
	equal(t, "position before a shuffle", page.Place().Ahead, nil)
	s.advance(11 * time.Minute)

	must(t, admin.PauseSemaphore(t.Context(), "door"))
	want(t, b.Visit("/"), 429, "The queue is paused")
	equal(t, "long polls while paused", b.Poll().Long, false)

	const reason = "</script><b>sold out</b>"
	must(t, admin.CloseSemaphore(t.Context(), "door", reason))
	for _, visitor := range []*gatetest.Browser{b, g.browser()} {
		page = visitor.Visit("/")
		want(t, page, 429, "The sale is closed", "&lt;b&gt;sold out")
		equal(t, "embedded reason", page.Place().Reason, reason)
	}
	must(t, admin.ResumeSemaphore(t.Context(), "door"))
	equal(t, "ahead after resuming", *b.Poll().Ahead, 0)
}

func TestLongPoll(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	b := g.waiter()
	equal(t, "the first waiter polls long", b.Poll().Long, true)
	for range queue.NearPlaces - 1 {
		g.waiter()
	}
	far := g.waiter().Send("POST", pollRoute+"?wait").Place()
	equal(t, "a waiter far back polls long", far.Long, false)
	equal(t, "state", far.State, queue.StateWaiting)

	admitted := make(chan struct{})
	go func() {
		defer close(admitted)
		for b.Send("POST", pollRoute+"?wait").Place().Long {
		}
	}()
	eventually(t, "the poll is parked", func() bool { return g.server.LongPolls() == 1 })
	s.server.SetSemaphore("door", 1)
	<-admitted
	equal(t, "passes", passes(b), true)
}
