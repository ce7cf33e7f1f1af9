package browser

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// openDoor opens the page of the semaphore door, and has it learn the admin token, so that no dialog asks for it.
func openDoor(t *testing.T, address string) *page {
	t.Helper()
	p := openPage(t, address+"/#sale=door")
	p.Look(1280, 800, "light")
	p.signIn()
	return p
}

// signIn gives the admin token to a page that shows the semaphore door.
func (p *page) signIn() {
	p.t.Helper()
	p.Text("#sale-name", "^door$")
	p.Eval(fmt.Sprintf("void import('./api.js').then(api => { api.setAdminToken(%q); window.signedIn = true })", adminToken), nil)
	p.Await("window.signedIn")
}

func wantDoor(t *testing.T, node *fleet.Node, state string, waiting int) {
	t.Helper()
	door, err := node.Semaphore(http.MethodGet, "door", "")
	if err != nil || door.State != state || door.Waiting != waiting {
		t.Fatalf("the door is %s with %d waiting, %v; want %s with %d", door.State, door.Waiting, err, state, waiting)
	}
}

func join(t *testing.T, node *fleet.Node, prefix string, buyers int) {
	t.Helper()
	for i := range buyers {
		reserve(t, node, fmt.Sprint(prefix, i), `{"semaphore":"door","idle_seconds":1200}`, http.StatusAccepted)
	}
}

// awaitAnswer waits until the dialog is still open, and has no request in flight.
func (p *page) awaitAnswer() {
	p.t.Helper()
	p.Await("document.querySelector('#control[open] .send:not([aria-disabled])')")
}

// insist answers a second question.
func (p *page) insist() {
	p.t.Helper()
	p.Click("#control [name=anyway]")
	p.Click("#control .send")
}

// pressTwice sends two presses at a point, 100 ms apart by their own timestamps, however slow the machine is. It calls between after the first.
func (p *page) pressTwice(how string, x, y float64, between func()) {
	p.t.Helper()
	var now float64
	p.Eval("Date.now() / 1000", &now)
	for n := range 2 {
		if n > 0 {
			between()
		}
		at := now + 0.1*float64(n)
		switch how {
		case "mouse":
			for _, kind := range []string{"mousePressed", "mouseReleased"} {
				p.Command("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": x, "y": y, "button": "left", "clickCount": n + 1, "timestamp": at})
			}
		case "touch":
			finger := map[string]any{"x": x + 3*float64(n), "y": y}
			p.Command("Input.dispatchTouchEvent", map[string]any{"type": "touchStart", "touchPoints": []any{finger}, "timestamp": at})
			p.Command("Input.dispatchTouchEvent", map[string]any{"type": "touchEnd", "touchPoints": []any{}, "timestamp": at})
		case "keyboard":
			p.Command("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "timestamp": at})
			p.Command("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": "Enter", "windowsVirtualKeyCode": 13, "timestamp": at})
		}
	}
}

func TestADoublePressOpensADialogAndDoesNotConfirmIt(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8}`)
	p := openDoor(t, "http://"+node.Admin)
	p.Look(390, 844, "light")
	p.Command("Emulation.setTouchEmulationEnabled", map[string]any{"enabled": true})
	p.open("[data-control=close]")
	var send struct{ X, Y float64 }
	p.Eval(`(box => { // as on a screen where the two buttons happen to be in one place
		Object.assign(document.querySelector('[data-control=close]').style, {position: 'fixed', left: box.x + 'px', top: box.y + 'px', zIndex: 1})
		window.presses = 0
		window.submitted = 0
		for (const kind of ['pointerup', 'keyup']) addEventListener(kind, () => presses++)
		addEventListener('submit', () => submitted++)
		return {x: box.x + 20, y: box.y + 20}
	})(document.querySelector('#control .send').getBoundingClientRect())`, &send)

	for _, how := range []string{"touch", "mouse", "keyboard"} {
		p.press(keyEscape)
		p.awaitClosed()
		p.Eval("(document.querySelector('[data-control=close]').focus(), presses = 0)", nil)
		p.pressTwice(how, send.X, send.Y, func() {})
		p.Await("presses === 2")
		p.awaitRefresh()
		var submitted int
		p.Eval("submitted", &submitted)
		if submitted > 0 {
			t.Fatalf("a double press by %s has confirmed the dialog", how)
		}
		p.awaitAnswer()
	}
	p.press("sold out" + keyEnter)
	p.Text("#sale-state", "^Closed: sold out$")
}

func TestASecondQuestionNeedsItsOwnAnswer(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8}`)
	p := openDoor(t, "http://"+node.Admin)
	p.keepsFailing("412")

	// The tab is hidden while a colleague closes the sale, and its operator is quicker than the next refresh.
	p.Eval("void Object.defineProperty(document, 'hidden', {value: true, configurable: true})", nil)
	colleague(t, node, http.MethodPost, "door/close", `{"reason":"sold out"}`)
	p.Text("#state", "^CLOSED$")
	p.open("[data-control=pause]")
	p.Eval("delete document.hidden", nil)
	p.Click("#control .send")
	p.Text("#control .said", "^door has changed, so this was not applied. Now: closed")
	p.Text("#control .warning", "^This sale is closed .“sold out”.")
	p.Click("#control .send")
	p.press(keyEnter)
	p.awaitAnswer()
	p.Look(390, 844, "dark")
	p.Shoot("second-question-phone")
	p.Look(1280, 800, "light")
	wantDoor(t, node, "closed", 0)
	p.insist()
	p.Text("#sale-state", "^Paused$")

	p.open("[data-control=resume]")
	colleague(t, node, http.MethodPost, "door/resume", "")
	colleague(t, node, http.MethodPost, "door/pause", "")
	p.Click("#control .send")
	p.Text("#control .said", "^door has changed, and has changed back. Now: paused")
	colleague(t, node, http.MethodPost, "door/close", "{}")
	p.insist()
	p.Text("#control .said", "Now: closed")
	p.Await("!document.querySelector('[name=anyway]').checked")
}

func TestADoublePressDoesNotTickTheSecondQuestion(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8}`)
	p := openDoor(t, "http://"+node.Admin)
	p.keepsFailing("412")
	p.Command("Emulation.setTouchEmulationEnabled", map[string]any{"enabled": true})
	p.Eval("addEventListener('pointerup', () => window.presses++)", nil)

	for _, how := range []string{"touch", "mouse"} {
		p.open("[data-control=close]")
		var send struct{ X, Y float64 }
		p.Eval(`(box => { // the growing dialog can bring the question to where the button was
			Object.assign(document.querySelector('[name=anyway]').parentNode.style, {position: 'fixed', left: box.x + 'px', top: box.y + 'px', zIndex: 1})
			window.presses = 0
			return {x: box.x + 30, y: box.y + 15}
		})(document.querySelector('#control .send').getBoundingClientRect())`, &send)
		colleague(t, node, http.MethodPost, "door/close", fmt.Sprintf(`{"reason":%q}`, how))
		p.pressTwice(how, send.X, send.Y, func() { p.Text("#control .said", "^door has changed") })
		p.Await("presses === 2")
		p.awaitRefresh()
		var ticked bool
		p.Eval("document.querySelector('[name=anyway]').checked", &ticked)
		if ticked {
			t.Errorf("a double press by %s has ticked the box", how)
		}
		p.press(keyEscape)
		p.awaitClosed()
	}
}

func TestPurgeAndResetAskAgainIfBuyersHaveArrived(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8,"open_at":"+2h"}`)
	p := openDoor(t, "http://"+node.Admin)
	for _, control := range []string{"reset", "purge"} {
		p.Text("#sale-waiting", "^0$")
		p.open("[data-control=" + control + "]")
		join(t, node, control+"-early-", 40)
		p.Click("#control [name=confirmation]")
		p.press("door" + keyEnter)
		p.Text("#control .said", "^Buyers are arriving: this would remove 40,")
		p.Text("#control .effect", " 40")
		p.Shoot(control + "-arrivals")
		wantDoor(t, node, "not_open", 40)
		join(t, node, control+"-late-", 5) // a queue that keeps growing can still be ended
		p.insist()
		p.awaitClosed()
	}
	p.Text("#sale-waiting", "^0$")
}

func TestAnInputThatWasLeftAloneBringsNothingBack(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8,"open_at":"2098-01-10T10:00:00Z"}`)
	p := openDoor(t, "http://"+node.Admin)
	p.keepsFailing("412")

	p.open("[data-control=opening]")
	p.Click("#control [name=shuffle]")
	setSemaphore(t, node, "door", `{"open_at":"2099-01-10T10:00:00Z"}`)
	p.Click("#control .send")
	p.Text("#sale-state", "2099.*shuffled$")

	p.open("[data-control=reset]")
	p.Click("#control [name=shuffle]")
	setSemaphore(t, node, "door", `{"open_at":"2100-01-10T10:00:30Z"}`)
	p.Click("#control [name=confirmation]")
	p.press("door" + keyEnter)
	p.Text("#control .note", "^Opens .*2100")
	p.insist()
	p.awaitClosed()
	door, err := node.Semaphore(http.MethodGet, "door", "")
	if err != nil || door.OpenAt.Year() != 2100 || door.OpenAt.Second() != 30 || door.Shuffle {
		t.Errorf("after the reset, the sale opens at %v, shuffled: %v, %v", door.OpenAt, door.Shuffle, err)
	}
}
