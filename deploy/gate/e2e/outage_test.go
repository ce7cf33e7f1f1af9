package e2e

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// impatient shortens the time for which a proxy waits for a gate to come back.
func impatient(f front) front {
	if f.program == "caddy" {
		f = f.edited("lb_try_duration 6s", "lb_try_duration 1ms")
	}
	if !f.reserves {
		return f
	}
	forAdmitted := map[string][]string{
		"caddy":   {"lb_try_duration 10s", "lb_try_duration 1ms"},
		"traefik": {"initialInterval: 500ms", "initialInterval: 1ms"},
	}
	return f.edited(forAdmitted[f.program]...)
}

func reloadsItself(r gatetest.Response) bool {
	return r.Header.Get("Refresh") != "" || strings.Contains(r.Body, `http-equiv="refresh"`)
}

// startOutage returns a sale whose gates have all died.
func startOutage(t *testing.T, f front) *sale {
	s := startSale(t, impatient(f))
	for i := range s.gates {
		s.killGate(i)
	}
	if f.program == "traefik" && f.reserves {
		await(t, "a failed health check", func() bool { return reloadsItself(s.waiting.Visit("/")) })
	}
	return s
}

func TestWithoutAGateAPageRetries(t *testing.T) {
	for name, f := range everyFront() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startOutage(t, f)
			s.shielded(t, func() { s.checkOutage(t) })
			s.startGate(0)
			await(t, "the waiting page", func() bool { return s.waiting.Visit("/").FromGate() })
		})
	}
}

func TestBusyPagesFitAPhone(t *testing.T) {
	t.Parallel()
	browser := webdriver.Open(t, "about:blank")
	for name, f := range everyFront() {
		if f.program == "traefik" { // it can only send its own plain text
			continue
		}
		t.Run(name, func(t *testing.T) {
			page := browser.For(t)
			page.Load("http://" + startOutage(t, f).front)
			page.Text("h1", busyHeading)
			page.Text("p", "tries again by itself")
			for _, scheme := range []string{"light", "dark"} {
				page.Look(360, 640, scheme) // fails if the page is laid out for a wider screen
				page.Shoot("busy " + name + " " + scheme)
			}
			page.Await("getComputedStyle(document.body).color === 'rgb(255, 255, 255)'")
		})
	}
}

func (s *sale) checkOutage(t *testing.T) {
	for _, uri := range []string{"/", "/gig.png?seat=1", "/.gate/wait?to=/", "/.gate/enter?to=/"} {
		got := s.waiting.Visit(uri)
		isText := strings.HasPrefix(got.Header.Get("Content-Type"), "text/") && got.Body != ""
		if got.Status/100 != 5 || !reloadsItself(got) || !isText {
			t.Errorf("%s: %+v", uri, got)
		}
	}
	got := s.post(t, "/order", s.inside.Cookie, "name=lost")
	if got.Status/100 != 5 || reloadsItself(got) || strings.Contains(got.Body, "by itself") {
		t.Errorf("an order: %+v", got)
	}
}
