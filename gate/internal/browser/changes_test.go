package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
)

// TestChangesDuringAWait changes the sale or the network while a page is open.
func TestChangesDuringAWait(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	run := func(name string, scenario func(*room), changes ...func(*gate.Config)) {
		t.Run(name, func(t *testing.T) { scenario(newRoom(t, page, changes...)) })
	}
	run("admission at a fragment", admissionAtFragment)
	run("a code while offline", codeWhileOffline, withCodes(t))
	run("a reset without a draw", resetWithoutDraw)
	run("a closure after a message", closureAfterMessage)
}

func admissionAtFragment(r *room) {
	r.servePage("/event", `<h1>Event</h1><p style="height: 300vh"></p><p id="seats" style="height: 300vh">Seats</p>`)
	r.join("/event?day=2#seats")
	r.server.SetSemaphore("door", 1)
	r.Text("h1", "Event")
	r.Await(`Math.abs(document.getElementById("seats").getBoundingClientRect().top) < 1`)
	r.Await(fmt.Sprintf("location.href === %q", r.url+"/event?day=2#seats"))
}

func codeWhileOffline(r *room) {
	r.openStorefront("")
	r.Eval("void ticketingGate.admission()", nil)
	r.Text(dialog, "needs a code")
	r.setOffline(true)
	r.Eval(fmt.Sprintf(`void (document.getElementById("ticketing-gate-code").value = %q)`, invitedCode), nil)
	r.Click(dialog + " button")
	r.Text(dialog, "it keeps trying")
	r.setOffline(false)
	r.keepPolling()
	r.Text(dialog, "You are in the queue")
	r.wantRoom(0, 1)
}

func resetWithoutDraw(r *room) {
	admin, ctx := r.server.Admin(), r.t.Context()
	r.join("/")
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(time.Hour), Shuffle: new(false)})
	r.must(admin.PurgeSemaphore(ctx, "door", reservation.Purge{}))
	r.pollNow()
	r.shows("lost-opening", "no longer in the queue")
	r.Text("#opening", `\d:\d\d`)
	r.Await(`document.getElementById("opening").checkVisibility()`)
	r.Click("#next")
	r.Text("h1", "has not started")
}

// closureAfterMessage first uses up the readings that a gate allows its waiters, as a crowd does.
func closureAfterMessage(r *room) {
	r.setDoor(reservation.Controls{Message: new("Few tickets are left")})
	r.join("/")
	for range 5 {
		r.reload()
		r.Text("#message", "Few tickets")
	}
	r.setDoor(reservation.Controls{Message: new("")})
	r.sellOut()
	r.Text("#reason", "Sold out")
	r.Await(`document.getElementById("message").hidden`)
}
