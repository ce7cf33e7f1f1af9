package e2e

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/gate/gatetest"
)

// impatient shortens the time for which a proxy waits for a gate to come back.
var impatient = []string{
	"lb_try_duration 6s", "lb_try_duration 1ms",
	"lb_try_duration 10s", "lb_try_duration 1ms",
	"initialInterval: 500ms", "initialInterval: 1ms",
}

func reloadsItself(r gatetest.Response) bool {
	return r.Header.Get("Refresh") != "" || strings.Contains(r.Body, `http-equiv="refresh"`)
}

func TestWithoutAGateAPageRetries(t *testing.T) {
	for name, f := range advisedFronts() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSale(t, f.edited(impatient...))
			for i := range s.gates {
				s.killGate(i)
			}
			s.shielded(t, func() { s.checkOutage(t) })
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
	if got := s.post(t, "/order", s.inside.Cookie, "name=lost"); got.Status/100 != 5 || reloadsItself(got) {
		t.Errorf("an order: %+v", got)
	}
}
