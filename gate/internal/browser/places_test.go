package browser

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestASharedAddressIsExplained(t *testing.T) {
	t.Parallel()
	const heading, clock = "Too many people are waiting from your network", `0[12]:\d\d:\d\d`
	page := webdriver.Open(t, "about:blank")
	crowdedRoom := func(t *testing.T) *room {
		r := newRoom(t, page, func(c *gate.Config) { c.PlacesPerAddress = 1 })
		r.must(r.server.Admin().SetSemaphore(t.Context(), "door", reservation.Controls{OpenAt: r.server.Now().Add(2 * time.Hour)}))
		(&gatetest.Browser{T: t, URL: r.url}).Visit("/")
		return r
	}
	t.Run("on the page", func(t *testing.T) {
		r := crowdedRoom(t)
		r.Load(r.url + "/")
		r.pollNow()
		r.Text("#countdown", clock)
		r.Text("#heading", heading)
		r.Text("#advice", "Switch to another network")
		r.Await(`document.querySelector("#opening").checkVisibility()`)
	})
	t.Run("in the dialog", func(t *testing.T) {
		r := crowdedRoom(t)
		r.openStorefront(clients["fetch"])
		r.get("/")
		r.Text(dialog, heading)
		r.Text(dialog, clock)
	})
}
