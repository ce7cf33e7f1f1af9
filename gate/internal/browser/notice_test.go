package browser

import (
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func notices(r *room) {
	r.Command("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Kolkata"})
	defer r.Command("Emulation.setTimezoneOverride", map[string]any{"timezoneId": ""})
	opening := r.server.Now().Truncate(24 * time.Hour).Add(50 * time.Hour)
	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", reservation.Controls{OpenAt: opening, Shuffle: new(true)}))
	r.Load(r.url + "/")
	r.Text("#drawn", "^Places are drawn at random")
	r.Text("#opening", `7:30.AM GMT\+5:30$`)

	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", reservation.Controls{Message: new("<b>Standing</b> is sold out")}))
	r.pollNow()
	r.Text("#message", "^<b>Standing</b> is sold out$")
	r.shows("draw", "has not started")

	r.startOutage()
	r.Text("#message", "sold out$")
}
