package browser

import (
	"bytes"
	"fmt"
	"image/color"
	"image/png"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
)

// translator stands in for a browser's, which needs an outside service. It translates into capitals,
// and likewise replaces each text node with a font element.
const translator = `
	window.translateAll = selector => {
		const root = document.querySelector(selector);
		for (const element of [root, ...root.querySelectorAll("*")]) {
			if (element.ariaLabel) element.ariaLabel = element.ariaLabel.toUpperCase();
			for (const node of [...element.childNodes].filter(node => node instanceof Text)) {
				node.replaceWith(Object.assign(document.createElement("font"), {textContent: node.data.toUpperCase()}));
			}
		}
	};`

func TestReadingAids(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	page.Command("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": heldTimers + translator})
	for name, poller := range pollers {
		for aid, scenario := range map[string]func(*room, func(*room), string){
			"translation":             translation,
			"a position on arrival":   positionOnArrival,
			"a position after a draw": positionAfterDraw,
			"a change of state":       changeOfState,
			"high contrast":           highContrast,
		} {
			t.Run(name+"/"+aid, func(t *testing.T) { scenario(newRoom(t, page), poller.open, poller.shown) })
		}
	}
	t.Run("gate.js/a translator that drops elements", func(t *testing.T) { flattenedFigure(newRoom(t, page)) })
	t.Run("form/translation", func(t *testing.T) {
		translatedForm(newRoom(t, page, func(c *gate.Config) { c.Codes = codeList(t) }))
	})
}

func (r *room) setDoor(controls reservation.Controls) {
	r.t.Helper()
	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", controls))
}

func (r *room) awaitAnnouncement(shown, pattern string) {
	r.t.Helper()
	r.Await(fmt.Sprintf(`new RegExp(%q).test(document.querySelector(%q)?.textContent)`, pattern, shown+" [role=status]"))
}

func translation(r *room, open func(*room), shown string) {
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(time.Hour)})
	open(r)
	r.Await("pauses.length === 1")
	r.Eval("clock += 60000", nil)
	r.awaitAnnouncement(shown, "has not started")
	r.Eval(fmt.Sprintf("translateAll(%q)", shown), nil)

	r.pollNow()
	r.Await("pauses.length === 2")
	for _, left := range []string{"00:59:00", "00:58:00"} {
		r.Eval("clock += 60000", nil)
		r.Text(shown, "^[^a-z]*HAS NOT STARTED[^a-z]*"+left+"[^a-z]*$")
	}
	r.Await(`[...document.querySelectorAll("[aria-label]")].every(element => !/[a-z]/.test(element.ariaLabel))`)

	r.must(r.server.Admin().CloseSemaphore(r.t.Context(), "door", "Sold out"))
	r.pollNow()
	r.Text(shown, "The sale is closed[^]*Sold out")
}

func flattenedFigure(r *room) {
	const countdown = dialog + " [data-part=countdown]"
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(time.Hour)})
	pollers["gate.js"].open(r)
	r.Text(countdown, "01:00:00")
	r.Eval(fmt.Sprintf(`document.querySelector(%q).textContent = "Apre tra 01:00:00"`, countdown), nil)
	r.Eval("clock += 1000", nil)
	r.Text(countdown, "00:59:59")
}

func translatedForm(r *room) {
	r.setDoor(reservation.Controls{Message: new("Members only")})
	r.Load(r.url + "/gig")
	r.Text("#message", "Members only")
	r.Eval(`translateAll("#room")`, nil)
	r.must(r.server.Admin().CloseSemaphore(r.t.Context(), "door", "Sold out"))
	r.setDoor(reservation.Controls{Message: new("Members only")}) // the reason has replaced it
	r.server.Advance(time.Minute)
	r.Eval(`setInterval(() => document.dispatchEvent(new Event("resume")), 200)`, nil)
	r.Text("#room", "MEMBERS ONLY[^]*Sold out")
}

// The page's clock stands still here and in positionAfterDraw, so no announcement is ever due by time.
func positionOnArrival(r *room, open func(*room), shown string) {
	r.enqueue(30)
	open(r)
	r.awaitAnnouncement(shown, `^You are in the queue\. Your position 31$`)
}

func positionAfterDraw(r *room, open func(*room), shown string) {
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(time.Hour), Shuffle: new(true)})
	open(r)
	r.Await("pauses.length === 1")
	r.setDoor(reservation.Controls{OpenNow: true})
	r.pollNow()
	r.awaitAnnouncement(shown, `^You are in the queue\. Your position 1$`)
}

// changeOfState is announced at once, and a new position only after a minute.
func changeOfState(r *room, open func(*room), shown string) {
	admin, ctx := r.server.Admin(), r.t.Context()
	positionOnArrival(r, open, shown)
	r.must(admin.PauseSemaphore(ctx, "door"))
	r.pollNow()
	r.awaitAnnouncement(shown, `^The queue is paused\. Your position 31$`)

	r.Await("pauses.length === 2")
	_, err := admin.Promote(ctx, reservation.Target{ID: r.Text("#reference, [data-part=reference] :last-child", ".")}, "a test")
	r.must(err)
	r.pollNow()
	r.Text(shown, `Your position\s*1\b`)
	r.awaitAnnouncement(shown, `Your position 31$`)
	r.Eval("clock += 60000", nil)
	r.awaitAnnouncement(shown, `Your position 1$`)

	r.must(admin.CloseSemaphore(ctx, "door", "Sold out"))
	r.pollNow()
	r.awaitAnnouncement(shown, `^The sale is closed\. Sold out$`)
}

// highContrast looks at the pixels of a bar that is half full.
func highContrast(r *room, open func(*room), shown string) {
	defer r.Command("Emulation.setEmulatedMedia", map[string]any{})
	open(r)
	r.Await(fmt.Sprintf(`document.querySelector(%q)?.value === 0.5`, shown+" progress"))
	for _, scheme := range []string{"light", "dark"} {
		r.Command("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{
			{"name": "forced-colors", "value": "active"}, {"name": "prefers-color-scheme", "value": scheme},
		}})
		r.Await(`matchMedia("(forced-colors: active)").matches`)
		r.Shoot("gate-contrast-" + scheme + "-" + shown[1:])

		var bar struct{ X, Y, Width, Height float64 }
		r.Eval(`document.querySelector("progress").getBoundingClientRect().toJSON()`, &bar)
		var shot struct{ Data []byte }
		r.Ask("/goog/cdp/execute", map[string]any{"cmd": "Page.captureScreenshot", "params": map[string]any{}}, &shot)
		picture, err := png.Decode(bytes.NewReader(shot.Data))
		r.must(err)
		brightnessAt := func(share float64) int {
			pixel := picture.At(int(bar.X+share*bar.Width), int(bar.Y+bar.Height/2))
			return int(color.GrayModel.Convert(pixel).(color.Gray).Y)
		}
		filled, empty := brightnessAt(0.25), brightnessAt(0.75)
		if max(filled-empty, empty-filled) < 80 {
			r.t.Errorf("%s: the halves of the bar have the brightness %d and %d of 255", scheme, filled, empty)
		}
	}
}
