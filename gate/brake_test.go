package gate

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestAssets(t *testing.T) {
	for line, asset := range map[string]bool{
		"GET /cart document": false, "GET /a.png document": false, "GET /api empty": false, "GET /cart ": false, "POST /add.js empty": false,
		"POST /csp report": false, "GET /live websocket": false,
		"GET /thumb image": true, "GET /app.JS ": true, "GET /font.woff2 empty": true,
	} {
		words := strings.Split(line, " ")
		r := httptest.NewRequest(words[0], words[1], nil)
		r.Header.Set("Sec-Fetch-Dest", words[2])
		equal(t, line, (&request{r: r, method: r.Method, url: r.URL}).isAsset(), asset)
	}
}

func (s *site) awaitLog(text string) {
	s.t.Helper()
	eventually(s.t, "the log has "+text, func() bool { return strings.Contains(s.log.String(), text) })
}

func withBrake(c *Config) { c.Slow = time.Second }

func TestAFailingShopIsBrakedAndTakesNoGuests(t *testing.T) {
	s := newSite(t, 10)
	s.shopURL = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		s.shop.ServeHTTP(w, r)
	}))
	g := s.gate(withBrake)
	buyers := []string{g.admitted().Cookie, g.admitted().Cookie}
	s.awaitLog("until the semaphore has a rate")
	must(t, s.server.Admin().SetSemaphore(t.Context(), "door", reservation.Controls{Rate: "100/s"}))
	want(t, g.browser().Send("GET", "/", fetch), 200)

	for _, cookie := range buyers {
		b := g.browser()
		b.Cookie = cookie
		want(t, b.Send("GET", "/logo.png", fetch), 503)
		want(t, b.Send("GET", "/cart", fetch), 503)
	}
	s.awaitLog("the shop is failing")
	s.awaitLog("the brake is holding admissions")
	want(t, g.browser().Send("GET", "/", fetch), 429)
	monitor := g.browser()
	monitor.URL = g.monitoring
	want(t, monitor.Send("GET", "/metrics"), 200, "ticketing_gate_shop_failures_total 2\n", "ticketing_gate_shop_responses_total 4\n")
}

func TestSlowIsChecked(t *testing.T) {
	for problem, cfg := range map[string]Config{
		"forward-auth": {Slow: time.Second},
		"between":      {Slow: -time.Second, Shop: "127.0.0.1:1"},
	} {
		cfg.Secrets = []string{secret}
		if _, err := New(cfg, nil); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want %q", err, problem)
		}
	}
}
