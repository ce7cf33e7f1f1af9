package e2e

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

const (
	// crowdBound is how many page loads and short polls nginx.conf lets two gates have in progress.
	crowdBound  = 2 * 1024
	busyHeading = "The waiting room is busy"
)

func TestNginxBoundsTheCrowd(t *testing.T) {
	s := startStalledSale(t, debianNginx, "--storefront", storefrontOrigin)
	s.hold(t, mostLongPolls, heldLongPoll)
	s.hold(t, crowdBound/2, heldShortPoll)
	s.hold(t, crowdBound/2, heldPageLoad)

	s.checkPayingBuyers(t)
	s.shielded(t, func() {
		s.checkBusyPage(t)
		s.checkBusyPoll(t)
		s.checkUnbounded(t)
	})
	s.hold(t, 1, heldLongPoll)

	s.release(t)
	if got := s.waiting.Visit("/").Place(); got.ID != s.place {
		t.Errorf("the place %s has become %+v", s.place, got)
	}
	s.awaitPlace(t)
}

func (s *stalledSale) checkBusyPage(t *testing.T) {
	pauses := map[int]bool{}
	for _, uri := range []string{"/", "/gig?seat=1", "/poster.png", "/.gate/wait?to=/", "/.gate/unsent?to=/", "/.gate/code?to=/"} {
		for _, asksForPage := range []string{"Sec-Fetch-Mode: navigate", "Accept: text/html,*/*"} {
			got := s.waiting.Send(http.MethodGet, uri, asksForPage)
			if got.Status != http.StatusServiceUnavailable || !strings.Contains(got.Body, busyHeading) {
				t.Fatalf("%s with %s: %+v", uri, asksForPage, got)
			}
			pause, err := strconv.Atoi(got.Header.Get("Retry-After"))
			if err != nil || pause < 10 || pause > 30 || got.Header.Get("Refresh") != fmt.Sprintf("%d; url=/.%s", pause, uri) {
				t.Errorf("%s does not retry within 10 to 30 s: %v", uri, got.Header)
			}
			pauses[pause] = true
			isPage := got.Header.Get("Content-Type") == "text/html; charset=utf-8"
			if !isPage || got.Header.Get("Cache-Control") != "private, no-store" || got.Header.Get("Set-Cookie") != "" {
				t.Errorf("%s: %v", uri, got.Header)
			}
		}
	}
	if len(pauses) < 3 {
		t.Errorf("the pauses have no jitter: %v", pauses)
	}
}

func (s *stalledSale) checkBusyPoll(t *testing.T) {
	for _, uri := range []string{"/.gate/poll", "/.gate/poll?rejoin"} {
		got := s.waiting.Send(http.MethodPost, uri)
		if got.Status != http.StatusServiceUnavailable || got.FromGate() || got.Header.Get("Retry-After") == "" || got.Header.Get("Refresh") != "" {
			t.Errorf("%s: %+v", uri, got)
		}
	}
}

// checkUnbounded sends what an admitted buyer needs from a gate, and what nobody would repeat.
func (s *stalledSale) checkUnbounded(t *testing.T) {
	const navigate, script = "Sec-Fetch-Mode: navigate", "Sec-Fetch-Mode: cors"
	for _, r := range []struct {
		method, uri string
		headers     []string
	}{
		{http.MethodGet, "/.gate/health", []string{"Accept: text/html"}},
		{http.MethodGet, "/.gate/gate.js", nil},
		{http.MethodGet, "/.gate/peek?method=GET&to=/", nil},
		{http.MethodPost, "/.gate/poll?ticket", nil},
		{http.MethodGet, "/.gate/enter?to=/", []string{navigate}},
		{http.MethodPost, "/.gate/enter?to=/", []string{navigate}},
		{http.MethodPost, "/.gate/code", []string{navigate}},
		{http.MethodPost, "/order", []string{navigate}},
		{http.MethodGet, "/cart", []string{script, "Accept: text/html"}},
		{http.MethodOptions, "/cart", []string{script, "Origin: " + storefrontOrigin, "Access-Control-Request-Method: PUT"}},
	} {
		if got := s.waiting.Send(r.method, r.uri, r.headers...); got.Status >= http.StatusInternalServerError {
			t.Errorf("%s %s: %+v", r.method, r.uri, got)
		}
	}
}

// The bound is four requests here, and the pause one second.
func TestBrowserReturnsFromTheBusyPage(t *testing.T) {
	t.Parallel()
	s := startStalledSale(t, forwardAuthFronts["nginx"].edited("max_conns=512", "max_conns=1", `"~([12][0-9])" $1;`, "~. 1;"))
	origin := "http://" + s.front
	page := webdriver.Open(t, origin)
	place := page.Text("#reference", ".")

	for _, c := range []struct {
		link, want string
		scripts    bool
	}{
		{"/gig?seat=1#stalls", "/gig?seat=1#stalls", true},
		{"//other.test/gig?seat=1#stalls", "//other.test/gig?seat=1", false},
	} {
		page.Load("about:blank") // ends the waiting page's polls
		page.Command("Emulation.setScriptExecutionDisabled", map[string]any{"value": !c.scripts})
		s.hold(t, 4, heldPageLoad)
		page.Load(origin + c.link)
		page.Text("h1", busyHeading)
		page.Shoot("busy")
		s.release(t)
		page.Text("#reference", place)
		page.Await("location.href === " + strconv.Quote(origin+c.want))
	}
}
