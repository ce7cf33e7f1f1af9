package browser

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

// movableClock lets a test move the browser's clock, and counts the polls that have ended.
const movableClock = `
	window.skipped = 0;
	Date.now = (now => () => now() + skipped)(Date.now);
	window.polls = 0;
	window.fetch = (send => (url, options) => send(url, options).finally(() => {
		if (String(url).includes("/.gate/poll")) polls++;
	}))(fetch);`

// TestScriptAfterASilence has a page go without news of the sale while an order waits.
func TestScriptAfterASilence(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	page.Command("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": movableClock})
	run := func(name, client string, scenario func(*room), changes ...func(*gate.Config)) {
		t.Run(client+"/"+name, func(t *testing.T) {
			r := newRoom(t, page, changes...)
			r.must(r.server.Admin().PauseSemaphore(t.Context(), "door")) // which rules out long polls
			r.openStorefront(clients[client])
			r.Click("h1")
			r.post("/buy", "first")
			r.Text(pendingNotice, "Keep your screen on")
			scenario(r)
		})
	}
	for client := range clients {
		run("a missed closure", client, missedClosure)
	}
	run("a locked phone in the queue", "fetch", lockedInQueue)
	run("a locked phone after the admission", "fetch", lockedAfterAdmission)
	run("an outage", "fetch", longOutage)
	run("a long wait in touch", "fetch", longWaitInTouch)
	run("a long search for the code", "fetch", longSearchForCode, withCodes(t))
}

func (r *room) skip(d time.Duration) { r.Eval(fmt.Sprint("skipped += ", d.Milliseconds()), nil) }

// awaitPolls returns once the page has handled a poll that began after the call. It needs keepPolling.
func (r *room) awaitPolls() {
	r.Eval("polls = 0", nil)
	r.Await("polls >= 3")
}

// orderAgain checks that the buyer is inside and is told, and that only a new order reaches the shop.
func (r *room) orderAgain() {
	r.Text(dialog+":not(:modal)", "It is your turn.*did not reach the shop")
	r.wantOnly("")
	r.Click(dialog + " button")
	r.wantAbsent(dialog)
	r.post("/buy", "again")
	r.wantInOrder("again")
}

// missedClosure holds back the page's requests, which makes the admission the first thing that the page hears.
func missedClosure(r *room) {
	r.post("/buy", "behind it")
	woken := make(chan struct{})
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		select {
		case <-woken:
			gate.ServeHTTP(w, req)
		case <-req.Context().Done():
		}
	})
	r.sellOut()
	r.reopen()
	r.skip(20 * time.Minute)
	close(woken)
	r.keepPolling()
	r.wantResults("429", "429")
	r.orderAgain()
}

// lockedInQueue has the page write on waking, which must neither be dropped nor hide the notice.
func lockedInQueue(r *room) {
	reference := r.Text(dialog+" [data-part=reference]", `\w{4}-`)
	r.enqueue(3)
	r.server.Advance(6 * time.Minute)
	r.skip(6 * time.Minute)
	r.post("/buy", "on waking")
	r.keepPolling()
	r.wantResults("429")
	r.awaitPolls()
	r.Text(dialog+":modal", "is waiting.*did not reach the shop.*Your position 1\\b.*"+reference)
	r.Shoot("gate-dialog-silence")

	r.reopen()
	r.wantInOrder("on waking")
	r.Text(dialog+":not(:modal)", "It is your turn.*did not reach the shop")
}

// lockedAfterAdmission lets the time pass between the end of the wait and the order's repeat.
func lockedAfterAdmission(r *room) {
	r.Eval(`addEventListener("ticketing-admitted", () => skipped += 3600000, {once: true})`, nil)
	r.reopen()
	r.keepPolling()
	r.wantResults("429")
	r.orderAgain()
}

func longOutage(r *room) {
	r.unreachable.Store(true)
	r.keepPolling()
	for range 2 {
		r.awaitPolls()
		r.skip(3 * time.Minute)
	}
	r.Text(dialog, "temporarily unavailable.*did not reach the shop")
	r.wantAbsent(pendingNotice)
	r.wantResults("429")
	r.unreachable.Store(false)
	r.reopen()
	r.orderAgain()
}

// stayInTouch lets more time pass than an order outlasts without polls.
func (r *room) stayInTouch() {
	r.keepPolling()
	for range 3 {
		r.skip(3 * time.Minute)
		r.awaitPolls()
	}
}

func longWaitInTouch(r *room) {
	r.stayInTouch()
	r.reopen()
	r.wantInOrder("first")
	r.wantAbsent(dialog)
}

func longSearchForCode(r *room) {
	r.reopen()
	r.stayInTouch()
	r.Eval(fmt.Sprintf(`document.querySelector(%q).value = %q`, dialog+" input", invitedCode), nil)
	r.Click(dialog + " button")
	r.wantInOrder("first")
	r.wantAbsent(dialog)
}
