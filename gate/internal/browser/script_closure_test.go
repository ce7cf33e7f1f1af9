package browser

import (
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
)

const (
	pendingNotice = dialog + " [data-part=pending]:not([hidden])"
	unsentNotice  = dialog + " [data-part=unsent]:not([hidden])"
)

// TestScriptAtAClosure sends each order after a click, because a write before the buyer's first action counts as none.
func TestScriptAtAClosure(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	run := func(name, client string, scenario func(*room), changes ...func(*gate.Config)) {
		t.Run(client+"/"+name, func(t *testing.T) {
			r := newRoom(t, page, changes...)
			r.openStorefront(clients[client])
			scenario(r)
		})
	}
	for client := range clients {
		run("orders that wait", client, ordersAtClosure)
	}
	run("an order in a pause", "fetch", orderInPause)
	run("an order at a reset", "fetch", orderAtReset)
	run("an order that needs a code", "fetch", orderInClosedPresale, func(c *gate.Config) { c.Codes = codeList(t) })
	run("the page's own data", "fetch", dataAtClosure)
}

// keepPolling saves the wait for each of the script's timers.
func (r *room) keepPolling() {
	r.Eval(`void setInterval(() => document.dispatchEvent(new Event("resume")), 200)`, nil)
}

func (r *room) wantAbsent(selector string) {
	r.t.Helper()
	r.Await(fmt.Sprintf("!document.querySelector(%q)", selector))
}

func (r *room) sellOut() { r.must(r.server.Admin().CloseSemaphore(r.t.Context(), "door", "Sold out")) }

func (r *room) reopen() {
	r.setDoor(reservation.Controls{Capacity: new(1)})
	r.must(r.server.Admin().ResumeSemaphore(r.t.Context(), "door"))
}

func ordersAtClosure(r *room) {
	r.Click("h1")
	r.post("/buy", "refused")
	r.post("/buy", "behind it")
	r.get("/")
	r.Text(pendingNotice, "An order or another request of yours is waiting")
	r.Shoot("gate-dialog-pending")

	r.sellOut()
	r.keepPolling()
	r.Text(unsentNotice, "did not reach the shop")
	r.wantAbsent(pendingNotice)
	r.wantResults("429", "429")
	r.post("/buy", "while closed")
	r.wantResults("429")

	r.reopen()
	r.wantResults("200")
	r.Text(dialog+":not(:modal)", "It is your turn.*did not reach the shop")
	r.Shoot("gate-dialog-unsent")
	r.wantOnly("")
	r.Click(dialog + " button")
	r.wantAbsent(dialog)
	r.post("/buy", "again")
	r.wantInOrder("again")
}

func orderInPause(r *room) {
	defer r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": ""})
	r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": "test", "acceptLanguage": "de"})
	r.must(r.server.Admin().PauseSemaphore(r.t.Context(), "door"))
	r.Click("h1")
	r.post("/buy", "aborted")
	r.Text(pendingNotice, "Eine Bestellung")
	r.Eval("void abort()", nil)
	r.wantResults("abort")
	r.wantAbsent(pendingNotice)
	r.Text(unsentNotice, ".")

	r.post("/buy", "aborted")
	r.Text(pendingNotice, "Eine Bestellung")
	r.wantAbsent(unsentNotice)
	r.reopen()
	r.keepPolling()
	r.wantInOrder("aborted")
	r.wantAbsent(dialog)
}

// orderAtReset has the page miss the closure, and find itself in the next sale's draw.
func orderAtReset(r *room) {
	r.Click("h1")
	r.post("/buy", "for the last sale")
	r.Text(pendingNotice, ".")
	r.must(r.server.Admin().PurgeSemaphore(r.t.Context(), "door", reservation.Purge{}))
	r.setFront(r.generalSale()) // a gate that is not started reads its door only a few times
	r.keepPolling()
	r.Text(dialog, "has not started.*did not reach the shop")
	r.wantResults("429")
}

func orderInClosedPresale(r *room) {
	r.Click("h1")
	r.post("/buy", "without a code")
	r.Text(pendingNotice, ".")
	r.sellOut()
	r.keepPolling()
	r.Text(dialog, "Sold out.*did not reach the shop")
	r.wantResults("429")
}

func dataAtClosure(r *room) {
	r.sellOut()
	r.post("/buy", "a query")
	r.Text(dialog, "Sold out")
	r.wantAbsent(pendingNotice + ", " + unsentNotice)
	r.reopen()
	r.keepPolling()
	r.wantInOrder("a query")
}
