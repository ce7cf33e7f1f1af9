package gate

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

var punctuation = regexp.MustCompile(`[^a-z0-9]`)

// entries returns every value that some server would give the shop as entryHeader.
func entries(headers ...http.Header) string {
	var found []string
	for _, header := range headers {
		for name, values := range header {
			if punctuation.ReplaceAllString(strings.ToLower(name), "-") == "ticketing-entry" {
				found = append(found, values...)
			}
		}
	}
	return strings.Join(found, " | ")
}

// tellingShop responds with the entry that it was told, and ends the visits in the parameter paid.
func (s *site) tellingShop() {
	s.shopURL = serve(s.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header()[endHeader] = r.URL.Query()["paid"]
		w.Header().Set("Told", entries(r.Header, r.Trailer))
		fmt.Fprint(w, "<h1>Shop")
	}))
}

func told(b *gatetest.Browser, uri string, headers ...string) string {
	b.T.Helper()
	r := b.Send("POST", uri, headers...)
	want(b.T, r, 200)
	equal(b.T, endHeader+" at the client", len(r.Header[endHeader]), 0)
	return r.Header.Get("Told")
}

func visitOf(b *gatetest.Browser) string {
	b.T.Helper()
	name, admitted := strings.CutPrefix(told(b, "/"), entryAdmitted)
	equal(b.T, "admitted", admitted, true)
	return name
}

func TestShopIsToldHowEachRequestEntered(t *testing.T) {
	s := newSite(t, 2)
	s.tellingShop()
	a, b := s.gate(), s.gate()
	early := a.ticketed()
	buyer := a.as(early)
	want(t, buyer.Visit("/"), 200)
	visit := visitOf(buyer)
	entry := entryAdmitted + visit
	equal(t, "a guest", told(a.browser(), "/"), "guest")

	s.pause()
	equal(t, "at another gate", told(b.as(buyer), "/"), entry)
	equal(t, "with the ticket from before the join", told(b.as(early), "/"), entry)
	equal(t, "on an open path", told(buyer, "/webhook"), entry)
	equal(t, "a stranger", told(a.browser(), "/webhook"), "open")
	waiter := a.browser()
	want(t, waiter.Visit("/"), 429)
	equal(t, "a waiter", told(waiter, "/webhook"), "open")
	partial := s.gate(func(cfg *Config) { cfg.Protect = []string{"/tickets"} })
	equal(t, "an unprotected path", told(partial.browser(), "/news"), "open")
	equal(t, "a buyer on an unprotected path", told(partial.as(buyer), "/news"), entry)
}

func TestStaffOutranksAdmitted(t *testing.T) {
	q := &request{mode: Enforce, staff: true, admitted: true}
	equal(t, "entry", q.entry(passOpen), "staff")
}

func TestOldTicketQueuesAgainAsANewVisit(t *testing.T) {
	s := newSite(t, 1)
	s.tellingShop()
	g := s.gate()
	early := g.ticketed()
	buyer := g.as(early)
	want(t, buyer.Visit("/"), 200)
	first := visitOf(buyer)
	told(buyer, "/?paid="+first)
	s.wantRoom(0, 0)

	again := s.gate().as(early)
	want(t, again.Visit("/"), 200)
	equal(t, "the same name", visitOf(again) == first, false)
	told(g.browser(), "/webhook?paid="+first)
	s.wantRoom(1, 0)
}

func TestNoClientSetsOrRemovesTheEntry(t *testing.T) {
	s := newSite(t, 0)
	s.tellingShop()
	for mode, entry := range map[Mode]string{Enforce: "open", Observe: "off", Off: "off"} {
		g := s.gate(func(cfg *Config) { cfg.Mode = mode })
		check := []string{"X-Forwarded-Method: POST", "X-Forwarded-Uri: /webhook"}
		want(t, g.browser().Send("GET", checkRoute, check...), 200, entryHeader+": "+entry+"\r\n")
		for _, claim := range []string{
			"Ticketing-Entry: staff", "ticketing_entry: staff", "Ticketing.Entry: staff", "TICKETING~ENTRY: staff", "Ticketing-Entry: ",
			"Connection: keep-alive, ticketing-entry",
		} {
			equal(t, claim, told(g.browser(), "/webhook", claim), entry)
			want(t, g.browser().Send("GET", checkRoute, append(check, claim)...), 400, "only the gate may set")
			want(t, g.browser().Send("GET", checkRoute+"?nginx", append(check, claim)...), 401)
		}

		conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
		must(t, err)
		defer conn.Close()
		fmt.Fprint(conn, "POST /webhook HTTP/1.1\r\nHost: shop\r\nTransfer-Encoding: chunked\r\nTrailer: Ticketing-Entry\r\n\r\n"+
			"1\r\nx\r\n0\r\nTicketing-Entry: staff\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		must(t, err)
		equal(t, "with a trailer", response.Header.Get("Told"), entry)
	}
}

func TestShopEndsTheVisitThatItNames(t *testing.T) {
	s := newSite(t, 4)
	s.tellingShop()
	g := s.gate()
	first, second, third, fourth := g.admitted(), g.admitted(), g.admitted(), g.admitted()
	visit := visitOf(first)

	told(first, "/", endHeader+": "+visit)
	told(s.gate(func(cfg *Config) { cfg.Mode = Observe }).as(first), "/?paid="+visit)
	reference, _, _ := strings.Cut(visit, ".")
	told(first, "/?paid="+reference+"&paid="+reference+".0&paid=")
	s.wantRoom(4, 0)
	s.wantLog("names no visit", 1)

	told(first, "/?paid="+visit)
	s.wantRoom(3, 0)
	equal(t, "during the grace period", visitOf(first), visit)
	told(second, "/?paid="+visit)
	s.wantRoom(3, 0)

	told(s.gate().browser(), "/webhook?paid="+url.QueryEscape(visitOf(second)+", "+visitOf(third)))
	s.wantRoom(1, 0)
	s.advance(queue.GracePeriod)
	equal(t, "after the grace period", told(first, "/webhook"), "open")
	visitOf(fourth)
}

func TestRepeatedEndCostsOneCallUnlessItFails(t *testing.T) {
	s := newSite(t, 1)
	s.tellingShop()
	visit := visitOf(s.gate().admitted())
	g := s.gate()
	server := *s.api.Load()
	s.failWith(http.StatusBadGateway)
	told(g.browser(), "/webhook?paid="+visit)
	s.wantRoom(1, 0)

	var releases atomic.Int32
	s.replaceServer(func(w http.ResponseWriter, r *http.Request) {
		call, _ := httputil.DumpRequest(r, true)
		reference, _, _ := strings.Cut(visit, ".")
		releases.Add(int32(strings.Count(string(call), reference)))
		server.ServeHTTP(w, r)
	})
	for range 20 {
		told(g.browser(), "/webhook?paid="+visit)
	}
	s.wantRoom(0, 0)
	equal(t, "releases", releases.Load(), 1)
}

func FuzzShopHeaders(f *testing.F) {
	f.Add("7K3M-9QXA-B2CD.12", "Ticketing_Entry", uint64(1), uint64(1))
	f.Add("7K3M-9QXA-B2CD.\n", "ticketing.entry", uint64(1<<63), uint64(1<<64-1))
	f.Fuzz(func(t *testing.T, text, header string, id, serial uint64) {
		v := ticket.Visitor{ID: id, Serial: serial}
		reference, digits, ok := ticket.ParseVisitName(v.VisitName())
		equal(t, "a visit's name is valid", ok, serial != 0)
		equal(t, "its parts", !ok || (reference == v.Reference() && digits == v.SerialText()), true)

		if reference, digits, ok := ticket.ParseVisitName(text); ok {
			equal(t, "the parts", reference+"."+digits, text)
			equal(t, "the serial names one reservation", strings.Trim(digits, "0") != "", true)
			equal(t, "safe in a URL", url.PathEscape(text), text)
		}

		r := &http.Request{Header: http.Header{header: {"forged"}}}
		isToken := (&http.Cookie{Name: header}).Valid() == nil // net/http takes no other name
		if isToken && entries(r.Header) != "" {
			equal(t, "a check rejects it", touchesEntry(r.Header), true)
			setEntry(r, entryOpen)
			equal(t, "entry", entries(r.Header), entryOpen)
		}
	})
}
