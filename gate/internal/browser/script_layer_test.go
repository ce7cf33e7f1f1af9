package browser

import (
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// coveringPage can fill the window with an element, which has a button of its own at the top.
const coveringPage = `
	function cover(tag, parent = document.body) {
		const element = parent.appendChild(document.createElement(tag));
		element.style = "position: fixed; inset: 0; width: auto; height: auto; max-width: none; max-height: none; margin: 0; z-index: 2147483647";
		element.innerHTML = "<button id=own onclick='window.tapped = true'>Tickets</button>";
		return element;
	}
	function trap(element) {
		document.addEventListener("click", event => element.contains(event.target) || event.preventDefault(), true);
	}
	function isReachable(selector) {
		const button = document.querySelector(selector);
		const box = button?.getBoundingClientRect();
		return box && document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === button;
	}`

func TestJoinAgainIsReachable(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for name, c := range map[string]struct {
		before, after string // what the page does before and after the button appears
		staysUsable   bool
	}{
		"a spinner":            {before: `cover("div")`, staysUsable: true},
		"a focus trap":         {before: `trap(cover("div"))`, staysUsable: true},
		"a modal dialog":       {before: `cover("dialog").showModal()`, staysUsable: true},
		"a later modal dialog": {after: `cover("dialog").showModal()`, staysUsable: true},
		"a later popover":      {after: `Object.assign(cover("div"), {popover: "manual"}).showPopover()`, staysUsable: true},
		"a closed dialog":      {before: `cover("dialog").showModal()`, after: `own.parentNode.close()`},
		"a removed dialog":     {before: `cover("dialog").showModal()`, after: `own.parentNode.remove()`},
		"a web component":      {before: `cover("dialog", cover("div").attachShadow({mode: "closed"})).showModal()`},
		"an inert page":        {after: `document.documentElement.inert = true`},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.openStorefront(clients["fetch"] + coveringPage)
			r.Eval("(() => {"+c.before+"})()", nil)
			r.post("/buy", "second")
			r.Text(dialog, "You are in the queue")
			r.must(r.server.Admin().PurgeSemaphore(t.Context(), "door", reservation.Purge{}))
			r.Text(dialog, "Join again")
			r.Eval("(() => {"+c.after+"})()", nil)
			r.Await(fmt.Sprintf("isReachable(%q)", dialog+" button"))
			if c.staysUsable {
				r.Click("#own")
				r.Await("window.tapped")
			}
			r.Click(dialog + " button")
			r.Text(dialog+":modal", "You are in the queue")
			r.server.SetSemaphore("door", 1)
			r.wantInOrder("second")
			r.Await(fmt.Sprintf("!document.querySelector(%q)", dialog))
		})
	}
}
