package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// heldTimers sets the browser's clock wrong by a day, and lets the test move it. It holds back the
// timers of polls, and records their milliseconds in pauses.
const heldTimers = `
	window.clock = Date.now() - 86400000;
	Date.now = () => top.clock;
	window.pauses = [];
	const start = setTimeout.bind(window);
	window.setTimeout = (f, ms) => ms > 500 && ms !== 35000 ? void pauses.push(ms) : start(f, ms);
	Math.random = () => 1;`

// pollers are the two scripts that wait for a turn, each with the selector of what it shows.
var pollers = map[string]struct {
	open  func(*room)
	shown string
}{
	"page": {func(r *room) { r.Load(r.url + "/gig") }, "#room"},
	"gate.js": {func(r *room) {
		r.servePage("/static/store", `<script src="/.gate/gate.js"></script>`)
		r.Load(r.url + "/static/store")
		r.Eval("void ticketingGate.admission()", nil)
	}, dialog},
}

func TestPollers(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	page.Command("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": heldTimers})
	for name, poller := range pollers {
		t.Run(name+" at the end of a countdown", func(t *testing.T) { endOfCountdown(newRoom(t, page), poller.open, poller.shown) })
		t.Run(name+" long before the opening", func(t *testing.T) { distantOpening(newRoom(t, page), poller.open, poller.shown) })
		t.Run(name+" in an outage", func(t *testing.T) { backOff(newRoom(t, page), poller.open) })
		t.Run(name+" after a failed poll", func(t *testing.T) { briefFailure(newRoom(t, page), poller.open, poller.shown) })
	}
}

func endOfCountdown(r *room, open func(*room), shown string) {
	admin, ctx := r.server.Admin(), r.t.Context()
	openIn := func(d time.Duration) {
		r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenAt: r.server.Now().Add(d)}))
	}
	pass := func(d time.Duration) { r.Eval(fmt.Sprint("clock += ", d.Milliseconds()), nil) }
	openIn(40 * time.Second)
	open(r)
	r.Text(shown, `has not started[^]*00:00:40`)

	openIn(10 * time.Minute) // the page does not hear of this in time
	pass(40 * time.Second)
	r.Text(shown, `^(?![^]*(has not started|00:00))[^]*Your place is coming[^]*A reload does not help`)
	r.Shoot("gate-starting" + shown[1:])
	r.pollNow()
	r.Text(shown, `has not started[^]*00:10:00`)

	pass(10 * time.Minute)
	r.Text(shown, "Your place is coming")
	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenNow: true}))
	r.Await(`pauses.length === 2`)
	r.pollNow()
	r.Text(shown, `You are in the queue[^]*Your position`)
}

func distantOpening(r *room, open func(*room), shown string) {
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(30 * 24 * time.Hour)})
	open(r)
	r.Text(shown, `Opens in\s*about 30 days`)
	r.Eval("clock += 28 * 86400000", nil)
	r.Text(shown, `Opens in\s*48:00:00`)

	r.must(r.server.Admin().PauseSemaphore(r.t.Context(), "door"))
	r.Await("pauses.length === 1")
	r.pollNow()
	r.Text(shown, `^(?![^]*Opens in)[^]*paused[^]*Start of the sale\s*\w+`)
}

func briefFailure(r *room, open func(*room), shown string) {
	admin, ctx := r.server.Admin(), r.t.Context()
	pauses := 1
	poll := func(fails bool) {
		r.unreachable.Store(fails)
		r.pollNow()
		pauses++
		r.Await(fmt.Sprint("pauses.length === ", pauses))
	}
	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{Rate: "1/m", OpenAt: r.server.Now().Add(time.Hour)}))
	r.enqueue(30)
	open(r)
	r.Await("pauses.length === 1")

	poll(true)
	poll(true) // waking fires several events
	r.Eval("clock += 20000", nil)
	r.Text(shown, `has not started[^]*00:59:40`)

	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenNow: true}))
	poll(false)
	poll(true)
	r.Text(shown, `You are in the queue[^]*Your position\s*3\d`)

	r.Eval("clock += 3500", nil) // the earliest retry
	poll(true)
	r.Text(shown, "temporarily unavailable")
}

func backOff(r *room, open func(*room)) {
	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", reservation.Controls{Rate: "1/m"}))
	r.enqueue(30)
	open(r)
	for i, seconds := range []int{60, 30, 60, 60, 60} {
		r.Await(fmt.Sprintf("pauses.length === %d && Math.round(pauses.at(-1)) === %d", i+1, 1000*seconds))
		r.unreachable.Store(i < 3)
		r.pollNow()
	}
}
