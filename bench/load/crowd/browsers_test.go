package crowd

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/visitor"
)

const gateHeader = "Ticketing-Gate"

// fakeGate sets a cookie as a gate does, and leaves browsers that have one to withCookie.
func fakeGate(t *testing.T, withCookie http.HandlerFunc) *Browsers {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(gateHeader, "any")
		switch {
		case r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") != "navigate":
			t.Errorf("%s is not a navigation", r.URL)
		case len(r.Cookies()) == 0:
			http.SetCookie(w, &http.Cookie{Name: "gate", Value: "new"})
			http.Redirect(w, r, "/.gate/enter", http.StatusFound)
		case r.URL.Path == "/.gate/enter":
			http.Redirect(w, r, "/tickets", http.StatusFound)
		default:
			withCookie(w, r)
		}
	}))
	t.Cleanup(server.Close)
	page, _ := url.Parse(server.URL + "/tickets")
	b := NewBrowsers(server.Client(), 2)
	b.Pages = []*url.URL{page}
	if err := b.Probe(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestABrowserEntersOnlyIfToldTo(t *testing.T) {
	for _, enter := range []bool{false, true} {
		var atShop atomic.Int32
		b := fakeGate(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Cookie") == "gate=admitted" {
				w.Header().Del(gateHeader)
				atShop.Add(1)
				return
			}
			http.SetCookie(w, &http.Cookie{Name: "gate", Value: "admitted"})
			http.Redirect(w, r, "/tickets", http.StatusFound)
		})
		b.Enter = enter
		reply, err := b.Ask(t.Context(), Request{Verb: Join})
		if reply.Enter {
			reply, err = b.Ask(t.Context(), Request{Verb: Enter})
		}
		loaded, failed := b.Entered()
		if reply.State != Held || (atShop.Load() == 1) != enter || loaded != int(atShop.Load()) || failed != 0 {
			t.Errorf("enter %v: %+v, %v; %d requests at the shop", enter, reply, err, atShop.Load())
		}
	}
}

func TestResponsesOfAGate(t *testing.T) {
	page := func(place string) string { return `<script type="application/json" id="place">` + place + `</script>` }
	for _, tc := range []struct {
		verb     Verb
		status   int
		foreign  bool
		body     string
		location string
		want     State
		err      error
	}{
		{verb: Join, status: 429, body: page(`{"state":"waiting","poll_after_seconds":10}`), want: Waiting},
		{verb: Join, status: 429, body: page(`{"state":"waiting","ended":"idle"}`), want: Gone},
		{verb: Join, status: 429, body: page(`{"state":"outage"}`), want: Unknown},
		{verb: Join, status: 429, body: page(`{"state":"full"}`), want: Unknown},
		{verb: LongPoll, status: 200, body: `{"state":"code"}`, want: Gone},
		{verb: Join, status: 429, body: "a template without the script", err: ErrRefused},
		{verb: Join, status: 302, location: "http://elsewhere.invalid/", err: ErrRefused},
		{verb: Join, status: 200, foreign: true, err: ErrNoGate},
		{verb: Join, status: 408, foreign: true, want: Unknown},
		{verb: Join, status: 502, foreign: true, want: Unknown},
		{verb: LongPoll, status: 200, body: `{"state":"admitted"}`, want: Held},
		{verb: LongPoll, status: 200, body: `{"state":"lost","ended":"removed"}`, want: Gone},
		{verb: LongPoll, status: 403, body: `{"state":"lost"}`, err: ErrRefused},
	} {
		b := fakeGate(t, func(w http.ResponseWriter, _ *http.Request) {
			if tc.foreign {
				w.Header().Del(gateHeader)
			}
			w.Header().Set("Location", tc.location)
			w.WriteHeader(tc.status)
			_, _ = io.WriteString(w, tc.body)
		})
		b.browsers[0].Cookie = "gate=new"
		if reply, err := b.Ask(t.Context(), Request{Verb: tc.verb}); reply.State != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("%+v: %+v, %v", tc, reply, err)
		}
	}
}

func TestABrowserBacksOffAsThePageDoes(t *testing.T) {
	place := visitor.Place{State: "waiting", ID: "a", PollAfter: 60}
	b := fakeGate(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.Header().Del(gateHeader)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Encoding", "gzip")
		page := gzip.NewWriter(w)
		_, _ = io.WriteString(page, `<script id="place">{"state":"waiting","id":"a","poll_after_seconds":60}</script>`)
		_ = page.Close()
	})
	var page visitor.Schedule
	for _, verb := range []Verb{Join, Poll, Poll, Poll} {
		want := page.PauseAfter(place)
		reply, err := b.Ask(t.Context(), Request{Verb: verb})
		if err != nil || reply.PollAfter < visitor.WithJitter(want, 0) || reply.PollAfter > want {
			t.Errorf("after %q: %+v, %v; want a pause of up to %v", place.State, reply, err, want)
		}
		place = visitor.Unreachable
	}
}

func TestAPageThatReportsAnOutageJoinsByPolling(t *testing.T) {
	b := fakeGate(t, func(w http.ResponseWriter, r *http.Request) {
		state := map[string]string{http.MethodGet: "outage", http.MethodPost: "waiting"}[r.Method]
		_, _ = io.WriteString(w, `{"state":"`+state+`"}`)
	})
	for _, want := range []State{Unknown, Waiting} {
		if reply, err := b.Ask(t.Context(), Request{Verb: Join}); err != nil || reply.State != want {
			t.Fatalf("%+v, %v; want state %d", reply, err, want)
		}
	}
}

func TestEachFirstVisitOpensAConnection(t *testing.T) {
	peers := make(chan string, 2) // one for each visit
	b := fakeGate(t, func(w http.ResponseWriter, r *http.Request) {
		peers <- r.RemoteAddr
		_, _ = io.WriteString(w, `{"state":"waiting"}`)
	})
	for buyer := range 2 {
		if _, err := b.Ask(t.Context(), Request{Buyer: buyer, Verb: Join}); err != nil {
			t.Fatal(err)
		}
	}
	if first, second := <-peers, <-peers; first == second {
		t.Errorf("both came from %s", first)
	}
}
