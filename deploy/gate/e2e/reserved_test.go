package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// smallBound lets each of the crowd's gates have two page loads in progress.
var smallBound = map[string][]string{
	"nginx":   {"max_conns=512", "max_conns=1"},
	"traefik": {"amount: 2048", "amount: 4"},
	"haproxy": {"maxconn 1024", "maxconn 2"},
	"caddy": {
		"unhealthy_request_count 3072", "unhealthy_request_count 2",
		"lb_try_duration 6s", "lb_try_duration 1s",
	},
}

func TestReservedGate(t *testing.T) {
	slow.Test(t)
	for name, f := range reservedFronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startStalledSale(t, f.edited(smallBound[f.program]...), "--done", gatetest.Done, "--staff", writeStaff(t))
			s.checkRouting(t)
			s.checkRush(t)
			s.checkStreams(t)
			s.order(t)
			s.checkLostResponse(t)
			s.checkFailover(t)
		})
	}
}

func (s *stalledSale) isReserved(r gatetest.Response) bool {
	return r.Header.Get("Test-Gate") == s.gates[reservedGate]
}

func (s *stalledSale) checkRouting(t *testing.T) {
	staff := s.stranger(t)
	staff.SendCode(staffCode)
	for who, cookie := range map[string]string{
		"admitted": s.inside.Cookie,
		"waiting":  s.waiting.Cookie,
		"new":      gateCookie(s.call(t, http.MethodGet, "/")),
		"staff":    staff.Cookie,
	} {
		_, ticket, found := strings.Cut(cookie, "=")
		gatetest.Equal(t, who+" has a ticket", found, true)
		for _, headers := range [][]string{
			{"Cookie: " + cookie},
			{`Cookie: cart=1,2; ticketing_gate="` + ticket + `"; session=3`},
			{"Cookie: " + s.waiting.Cookie + "; ticketing_gate_2534e2de=" + ticket},
			{"Ticketing-Ticket: " + ticket},
			{"Ticketing-Ticket: " + ticket, "Cookie: " + s.waiting.Cookie},
		} {
			if got := s.isReserved(s.call(t, http.MethodGet, "/static/shop.css", headers...)); got != (who == "admitted") {
				t.Errorf("%s, with %q: reserved is %v", who, headers, got)
			}
		}
	}
	for uri, want := range map[string]bool{"/webhook": true, "/webhook?id=1": true, "/webhooks": false, "/?/webhook": false} {
		gatetest.Equal(t, uri+" is reserved", s.isReserved(s.call(t, http.MethodPost, uri)), want)
	}
	imitation := s.call(t, http.MethodPost, "/order", "Cookie: ticketing_gate="+strings.Repeat("B", 54))
	if !s.isReserved(imitation) || imitation.Status != http.StatusTooManyRequests {
		t.Errorf("an imitated ticket: %+v", imitation)
	}
}

func (s *stalledSale) checkRush(t *testing.T) {
	for range 4 {
		s.hold(t, 1, heldPageLoad)
	}
	got := s.waiting.Visit("/")
	refused := got.Status == http.StatusServiceUnavailable && reloadsItself(got)
	if s.proxy.program == "traefik" {
		refused = got.Status == http.StatusTooManyRequests && !got.FromGate()
	}
	if !refused {
		t.Errorf("a page beyond the bound: %+v", got)
	}
	s.hold(t, 8, heldLongPoll)
	s.checkPayingBuyers(t)
	s.release(t)
}

// checkLostResponse wants a status, because a browser repeats a POST whose reused connection just closes.
func (s *stalledSale) checkLostResponse(t *testing.T) {
	tab := s.connect(t)
	tab.poll(t)
	fmt.Fprint(tab.conn, orderRequest("/order", tab.cookie+"\r\nTest-Relay: drop", "lost"))
	response, err := http.ReadResponse(bufio.NewReader(tab.conn), nil)
	check(t, err)
	defer response.Body.Close()
	gatetest.Equal(t, "the status", response.StatusCode, http.StatusBadGateway)
	gatetest.Equal(t, "orders", s.ordersOf("lost"), 1)
}

// checkFailover wants the same Ticketing-Entry from another gate, since a shop allows one order for each.
func (s *stalledSale) checkFailover(t *testing.T) {
	buyer := &s.waiting // has been admitted since
	entry := func(reserved bool) string {
		got := buyer.Send(http.MethodPost, "/echo")
		if got.Status != http.StatusOK || s.isReserved(got) != reserved {
			t.Fatalf("with reserved = %v: %+v", reserved, got)
		}
		requests := s.standIn.Requests()
		return requests[len(requests)-1].Header.Get("Ticketing-Entry")
	}
	before := entry(true)
	s.relays[reservedGate].Close()
	awaitDisconnected(t, s.relays[reservedGate].address())
	gatetest.Equal(t, "the entry", entry(false), before)
	s.checkPayingBuyers(t)
}

func TestReservedGateServesARoomWithCodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "members.csv", seasonCode+"\n")
	calendar := write(t, dir, "rooms.csv", "room,paths,codes\ndoor,/gig/,members.csv\n")
	f := inNginxSite(reservedFronts["reserved nginx"], "", "add_header Test-Gate $upstream_addr always;")
	s := stalledSale{sale: startEmptySale(t, f, "--rooms", calendar)}
	s.control(`{"capacity": 0}`)
	buyer := s.stranger(t)
	buyer.SendCode(seasonCode)
	await(t, "a place", func() bool { return buyer.Visit("/gig/").Place().State == "waiting" })
	gatetest.Equal(t, "reserved while waiting", s.isReserved(buyer.Visit("/gig/")), false)
	s.control(`{"capacity": 1}`)
	await(t, "the admission", func() bool { return shows(buyer.Visit("/gig/"), "Shop") })
	gatetest.Equal(t, "reserved after the admission", s.isReserved(buyer.Visit("/gig/")), true)
}

// The reserved gate admits nobody, and the others see few of the shop's responses.
func TestReservedGateBrakesAndRemoves(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cart" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		tellEntry(w, r)
	}))
	t.Cleanup(shop.Close)
	s := sale{site: startSite(t, reservedFronts["reserved nginx"], 1, shop.Listener.Addr().String(), "--slow", "1s", "--visit", "20s")}
	s.control(`{"capacity": 2, "rate": "100/s"}`)
	buyers := []*gatetest.Browser{s.stranger(t), s.stranger(t)}
	for _, b := range buyers {
		await(t, "an admission", func() bool { return b.Visit("/").Status == http.StatusOK })
	}
	await(t, "the brake", func() bool {
		for _, b := range buyers {
			b.Visit("/cart")
		}
		return strings.Contains(s.processes[reservedGate].Log(), "the brake is holding admissions")
	})

	s.control(`{"capacity": 0}`)
	visit := strings.TrimPrefix(buyers[0].Visit("/").Body, "admitted; visit=")
	reference, _, _ := strings.Cut(visit, ".")
	env := []string{"TICKETING_ADMIN_TOKEN=" + adminToken}
	output(t, env, program(t, buildCLI), "reservation", "remove", reference, "--admin", s.leader().Admin)
	await(t, "the removal", func() bool {
		buyers[1].Visit("/") // or this visit could run out meanwhile
		return buyers[0].Visit("/").Status == http.StatusTooManyRequests
	})
	gatetest.Equal(t, "the other buyer", buyers[1].Visit("/").Status, http.StatusOK)
}
