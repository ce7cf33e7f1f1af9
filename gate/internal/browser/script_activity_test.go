package browser

import (
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// TestScriptAfterALink reaches the storefront by a link on its own site, after which Chromium says that the page has been active.
func TestScriptAfterALink(t *testing.T) {
	t.Parallel()
	page := webdriver.OpenChromium(t, "about:blank")
	for name, scenario := range map[string]func(*room){
		"data and a reload":       dataAndReload,
		"data at a closure":       dataAtClosure,
		"an order after a click":  func(r *room) { r.orderLongAfter("h1") },
		"an order from its frame": func(r *room) { r.orderLongAfter("iframe") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.must(r.server.Admin().PauseSemaphore(t.Context(), "door"))
			r.openStorefront(clients["fetch"])
			r.servePage("/start", `<a id="link" href="/store">Tickets</a>`)
			r.Load(r.elsewhere + "/start")
			r.Click("#link")
			r.Text("h1", "Store")
			r.Await("navigator.userActivation.hasBeenActive")
			scenario(r)
		})
	}
}

func dataAndReload(r *room) {
	r.post("/buy", "a query")
	r.Text(dialog, "paused")
	r.wantAbsent(pendingNotice)
	r.reload()
	r.reopen()
	r.wantNoNotice("")
}

// orderLongAfter orders once the browser has forgotten the click, as a page does that first waits for a payment provider.
func (r *room) orderLongAfter(clicked string) {
	r.Eval(`document.body.insertAdjacentHTML("beforeend", "<iframe srcdoc='Pay'></iframe>")`, nil)
	r.Await(`frames[0].document.body?.textContent === "Pay"`)
	r.Click(clicked)
	r.Await("!navigator.userActivation.isActive")
	r.post("/buy", "dropped")
	r.Text(pendingNotice, ".")
	r.reload()
	r.Text(unsentNotice, "did not reach the shop")
}
