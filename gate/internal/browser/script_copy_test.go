package browser

import (
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// TestScriptRepeatsNoOvertakenOrder sends an order again while the first copy waits. A lost place keeps the dialog from learning of
// the turn first.
func TestScriptRepeatsNoOvertakenOrder(t *testing.T) {
	page := webdriver.Open(t, "about:blank")
	for client, source := range clients {
		t.Run(client, func(t *testing.T) {
			r := newRoom(t, page)
			r.openStorefront(source)
			r.post("/buy", "twice")
			r.Text(dialog, "You are in the queue")
			r.must(r.server.Admin().PurgeSemaphore(t.Context(), "door", reservation.Purge{}))
			r.Await(fmt.Sprintf("document.querySelector(%q) !== null", dialog+"[data-state=lost]"))
			r.server.SetSemaphore("door", 1)
			r.post("/buy", "twice")
			r.wantResults("200", "429")
			r.Click(dialog + " button")
			r.Await(fmt.Sprintf("!document.querySelector(%q)", dialog))
			r.wantOnly("twice")
		})
	}
}
