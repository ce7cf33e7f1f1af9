package browser

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

func TestPlaceReturnsAfterAWrongState(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	page.Command("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": heldTimers})
	for name, poller := range pollers {
		t.Run(name, func(t *testing.T) { meetWrongState(newRoom(t, page), poller.open, poller.shown) })
	}
	t.Run("gate.js on another site", func(t *testing.T) {
		open := func(r *room) {
			r.openStorefront("")
			r.Eval("void ticketingGate.admission()", nil)
		}
		meetWrongState(newRoom(t, page), open, dialog)
	})
}

func meetWrongState(r *room, open func(*room), shown string) {
	wrong := newRoom(r.t, r.Page, func(c *gate.Config) { c.Storefronts = []string{r.elsewhere} })
	wrong.enqueue(40)
	wrongURL, err := url.Parse(wrong.url)
	r.must(err)
	proxy := httputil.NewSingleHostReverseProxy(wrongURL)
	proxy.Transport = &http.Transport{DisableKeepAlives: true} // parallel tests close the connections of the default one
	r.enqueue(20)
	open(r)
	r.Text(shown, `Your position\s*21`)
	r.enqueue(5)

	r.setFront(func(w http.ResponseWriter, req *http.Request, _ http.Handler) { proxy.ServeHTTP(w, req) })
	r.pollNow()
	r.Text(shown, `Your position\s*41`)

	r.front.Store(nil)
	r.pollNow()
	r.Text(shown, `Your position\s*21`)
	r.wantRoom(0, 26)
}
