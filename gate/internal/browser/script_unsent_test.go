package browser

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// TestScriptTellsOfADroppedOrder has a waiting order end in the ways that are no decision of the sale.
func TestScriptTellsOfADroppedOrder(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	run := func(name, client string, scenario func(*room)) {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.queued = true
			r.openStorefront(client)
			scenario(r)
		})
	}
	for name, client := range clients {
		run(name+"/a reload", client, reloadedStorefront)
		run(name+"/a timeout", client, timedOutOrder)
		acceptsHTML := strings.NewReplacer(
			`{"X-App": "1"}`, `{"X-App": "1", Accept: "text/html"}`,
			`request.send(`, `request.setRequestHeader("Accept", "text/html"); request.send(`,
		).Replace(client)
		run(name+"/a write that accepts HTML", acceptsHTML, orderThatAcceptsHTML)
		run(name+"/a write that accepts HTML, again", acceptsHTML, sameOrderThatAcceptsHTML)
	}
	run("a reload of a protected page", clients["fetch"], reloadedShopPage)
	run("another order after a reload", clients["fetch"], orderAfterReload)
	run("the confirmation of another write", clients["fetch"], confirmationOfAnotherWrite)
	run("the confirmation of a form", clients["fetch"], confirmationOfAForm)
}

// orderAndWait leaves an order waiting behind three other buyers.
func (r *room) orderAndWait() {
	r.endVisit()
	r.Click("h1")
	r.post("/buy", "dropped")
	r.Text(pendingNotice, "unless you leave or reload this page")
}

func (r *room) reload() { r.Ask("/refresh", map[string]any{}, nil) }

func reloadedStorefront(r *room) {
	r.orderAndWait()
	r.Text(dialog, "^(?![^]*Reloading does not change)")
	for range 2 {
		r.reload()
		r.Text(dialog+":not(:modal)", "did not reach the shop")
	}
	r.Shoot("gate-dialog-notice")
	r.Click(dialog + " button")
	r.wantAbsent(dialog)

	r.reload()
	r.server.SetSemaphore("door", 10)
	r.wantOnly("")
	r.wantAbsent(dialog)
}

// orderAfterReload needs the notice to go, because beside the new order it would ask for a third.
func orderAfterReload(r *room) {
	r.orderAndWait()
	r.reload()
	r.Text(unsentNotice, ".")
	r.Click("h1")
	r.post("/buy", "again")
	r.Text(pendingNotice, ".")
	r.wantAbsent(unsentNotice)
	r.server.SetSemaphore("door", 10)
	r.wantInOrder("again")
	r.wantAbsent(dialog)
}

func reloadedShopPage(r *room) {
	r.enter("/store", "Store")
	r.orderAndWait()
	r.reload()
	r.Text("#unsent", "did not reach the shop")
	r.awaitTurn("#position")
	r.Text("h1", "It is your turn")
	r.Click("#next")
	r.Text("h1", "Store")
	r.wantOnly("")
	r.wantAbsent(dialog)
}

func timedOutOrder(r *room) {
	r.orderAndWait()
	r.Eval("void abort()", nil)
	r.wantResults("abort")
	r.Text(dialog+":modal", "did not reach the shop")
	r.wantAbsent(pendingNotice)
	r.awaitTurn(position)
	r.orderAgain()
}

func (r *room) dropOrderThatAcceptsHTML() {
	r.enter("/store", "Store")
	r.endVisit()
	r.Click("h1")
	r.post("/buy", "dropped")
	r.wantResults("429")
	r.Text(dialog+":modal", "did not reach the shop")
	r.awaitTurn(position)
}

func orderThatAcceptsHTML(r *room) {
	r.dropOrderThatAcceptsHTML()
	r.orderAgain()
}

func sameOrderThatAcceptsHTML(r *room) {
	r.dropOrderThatAcceptsHTML()
	r.Text(dialog+":not(:modal)", "It is your turn")
	r.post("/buy", "dropped")
	r.wantInOrder("dropped")
	r.wantAbsent(dialog)
}

// wantNoNotice checks a page that has just loaded. The dialog of a notice appears later than its entry in the storage.
func (r *room) wantNoNotice(orders string) {
	r.wantOnly(orders)
	var hasNews bool
	r.Eval(`Object.keys(sessionStorage).some(key => key.endsWith("`+r.url+`"))`, &hasNews)
	if hasNews {
		r.t.Error("the notice has followed the buyer to the confirmation")
	}
	r.wantAbsent(dialog)
}

// confirmationOfAnotherWrite repeats an order with another body, as a page does that gives each attempt its own key.
func confirmationOfAnotherWrite(r *room) {
	r.orderAndWait()
	r.Eval("void abort()", nil)
	r.wantResults("abort")
	r.post("/buy", "again")
	r.awaitTurn(position)
	r.wantInOrder("again")
	r.reload()
	r.wantNoNotice("again")
}

// confirmationOfAForm orders in a way that the script does not see.
func confirmationOfAForm(r *room) {
	r.orderAndWait()
	r.reload()
	r.Text(unsentNotice, ".")
	r.server.SetSemaphore("door", 10)
	r.Eval(`document.body.insertAdjacentHTML("afterbegin", "<form method=post><button id=pay>Pay</button></form>")`, nil)
	r.Click("#pay")
	r.wantAbsent("#pay")
	r.Await(`document.readyState === "complete"`)
	r.wantNoNotice("")
}

// TestAnOfflineBuyerIsToldSo cuts the browser's network, for the waiting page and for the dialog.
func TestAnOfflineBuyerIsToldSo(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for selector, wait := range map[string]func(*room){
		"#room": func(r *room) {
			r.Load(r.url)
			r.Text("#position", "1")
		},
		dialog: func(r *room) {
			r.openStorefront(clients["fetch"])
			r.get("/")
			r.Text(position, "1")
		},
	} {
		t.Run(selector, func(t *testing.T) {
			r := newRoom(t, page)
			r.must(r.server.Admin().PauseSemaphore(t.Context(), "door")) // which rules out long polls
			wait(r)
			r.setOffline(true)
			r.keepPolling()
			r.Text(selector, "Check your internet connection")
			r.setOffline(false)
			r.Text(selector, "The queue is paused")
		})
	}
}

func (r *room) setOffline(offline bool) {
	r.Command("Network.enable", map[string]any{})
	r.Command("Network.emulateNetworkConditions", map[string]any{"offline": offline, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1})
}
