package browser

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"
)

// enter gives an input of the dialog a value, as if it had been typed.
func (p *page) enter(name, value string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf(`(input => { input.value = %q; input.dispatchEvent(new Event('input', {bubbles: true})) })(document.querySelector('#control [name=%s]'))`,
		value, name), nil)
}

// openKey opens the panel of a key by its full name.
func (p *page) openKey(name string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf("void import('./panel.js').then(panel => panel.openKey(%q))", name), nil)
	p.Text("#panel h2", "^"+name+"$")
}

func TestAnOpeningIsPromisedOnlyIfItWillHappen(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8}`)
	p := openDoor(t, "http://"+node.Admin)
	p.Command("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "America/New_York"})
	p.Ask("/refresh", map[string]any{}, nil)
	p.signIn()

	for action, state := range map[string]string{"pause": "paused", "close": "closed"} {
		colleague(t, node, http.MethodPost, "door/"+action, "")
		p.Text("#state", "^"+strings.ToUpper(state)+"$")
		p.open("[data-control=opening]")
		p.Click("#control [name=now]")
		p.Text("#control .note", "^Sets the opening to now.$")
		p.Text("#control .warning", "^This sale is "+state+", and will not open until you press Resume.$")
		p.press(keyEscape)
	}

	p.open("[data-control=opening]")
	p.Await("document.querySelector('[name=zone]').value === 'America/New_York'")
	for _, c := range []struct{ time, zone, warning string }{
		{"2099-03-29T02:30", "Europe/Berlin", "the clocks skip that time"},
		{"2099-10-25T02:30", "Europe/Berlin", "occurs twice"},
		{"2099-07-10T10:00", "BST", "enter a zone such as"},
		{"2099-10-25T02:30", "+01:00", "^This sale is"},
		{"2099-07-10T10:00", "Europe/Berln", "enter a zone such as"},
	} {
		p.enter("opening", c.time)
		p.enter("zone", c.zone)
		p.Text("#control .warning", c.warning)
	}
	p.Click("#control .send")
	p.Text("#control .said", "^Not changed: enter a zone such as")
	p.enter("zone", "Europe/Berlin")
	p.Text("#control .note", "^Sets the opening to .*04:00 EDT .* by your clock.$")
	p.Shoot("opening-of-a-shut-sale")
	p.Click("#control .send")
	p.Text("#sale-state", " · needs Resume to open .*04:00 EDT")
	door, err := node.Semaphore(http.MethodGet, "door", "")
	if want := time.Date(2099, time.July, 10, 8, 0, 0, 0, time.UTC); err != nil || !door.OpenAt.Equal(want) {
		t.Errorf("the opening is %v, %v; want %v", door.OpenAt, err, want)
	}

	p.open("[data-control=resume]")
	p.Text("#control .effect", "^Buyers queue until the opening, .*04:00 EDT")
	p.Click("#control .send")
	p.Text("#sale-state", "^Not open · opens ")
	p.open("[data-control=pause]")
	p.Text("#control .note", "^It will not open .*04:00 EDT .* unless you resume it.$")
	p.press(keyEscape)

	reserve(t, node, "rehearsed-cart", `{"keys":["seat-1"],"lease_seconds":600}`, http.StatusOK)
	p.open("[data-control=reset]")
	p.Text("#control .warning", "^A reset ends no cart. These stay until they expire or are removed: rehearsed-cart.$")
	p.Look(390, 844, "light")
	p.Shoot("reset-with-carts")
}

func TestADecisionIsNeitherClearedNorHiddenUnasked(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8}`)
	setSemaphore(t, node, "gala", `{"capacity":8}`)
	p := openDoor(t, "http://"+node.Admin)
	p.keepsFailing("412")

	p.open("[data-control=close]")
	p.press(keyEnter + keyEnter)
	p.awaitRefresh()
	p.awaitAnswer()
	wantDoor(t, node, "open", 0)
	p.press(keyEscape)

	for _, c := range []struct{ before, control, state string }{
		{"pause", "resume", "paused"}, {"close", "resume", "closed"}, {"close", "close", "closed"},
	} {
		colleague(t, node, http.MethodPost, "door/"+c.before, "")
		p.Text("#state", "^"+strings.ToUpper(c.state)+"$")
		p.open("[data-control=" + c.control + "]")
		setSemaphore(t, node, "door", `{"decision":"the gate has no codes"}`)
		p.Click("#control .send")
		p.Text("#control .said", "^door has changed, so this was not applied. Now: .*waits for a decision")
		p.Text("#control .warning", "^This sale waits for a decision")
		p.Text("#state", "^UNDECIDED$")
		p.press(keyEscape)
	}

	colleague(t, node, http.MethodPost, "door/resume", "")
	p.Text("#state", "^IDLE$")
	setSemaphore(t, node, "gala", `{"decision":"the gate has no codes"}`)
	p.awaitClosed()
	p.Click("#semaphores input")
	p.press("do")
	p.Text("#semaphores header p", "^1 of 2$")
	p.awaitRefresh()
	p.Text("#why", "^gala: paused, and waits for a decision")

	p.Eval("location.hash = 'sale=gala'", nil)
	p.Text("#sale-name", "^gala$")
	p.shootAtAllWidths("undecided")
	p.open("#stay-paused")
	p.Text("#control .warning", "This keeps it shut, and ends the alert.$")
	p.Click("#control .send")
	p.Text("#state", "^PAUSED$")
	p.Await("document.querySelector('#stay-paused').hidden")
}

func TestThePanelSaysWhatAReleaseWillDo(t *testing.T) {
	node := start(t, 1).Nodes[0]
	reserve(t, node, "anna", `{"keys":["seat-1"],"lease_seconds":600}`, http.StatusOK)
	reserve(t, node, "bob", `{"keys":["seat-2"],"lease_seconds":600}`, http.StatusOK)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#keys", "seat-1")
	p.openKey("seat-1")

	token := p.Text("#panel .token", `^\d+$`)
	p.Eval("getSelection().selectAllChildren(document.querySelector('#panel .token b'))", nil)
	reserve(t, node, "group", `{"keys":["seat-1","seat-2","seat-3"],"queue":true}`, http.StatusAccepted)
	p.Text("#panel .blockers", "^seat-2$")
	p.Await(fmt.Sprintf("getSelection().toString() === %q", token))

	p.openKey("seat-3")
	p.Text("#panel .blockers", "^seat-1, seat-2$")

	p.openKey("seat-1")
	p.Text("#panel .release", "Release")
	p.Click("#panel .release")
	p.Text("#panel .warning", "^This ends the reservation anna.$")
	p.Text("#panel .outlook", "^The first waiter goes on waiting, because it also needs seat-2.$")
	p.Shoot("release-of-a-cart")
	request(t, node, clients[0], http.MethodDelete, "bob", "", http.StatusNoContent)
	p.Text("#panel .outlook", "^The first waiter gets the key.$")
	request(t, node, clients[0], http.MethodDelete, "group", "", http.StatusNoContent)
	p.Text("#panel .outlook", "^The key becomes free.$")
	request(t, node, clients[0], http.MethodDelete, "anna", "", http.StatusNoContent)
	p.Text("#panel .outlook", "^That token no longer holds the key")
}

func TestANodeWithoutAnAdminTokenAsksForNone(t *testing.T) {
	const readOnly = "^This node has no admin token"
	node := startOpen(t)
	queueFor(t, node, "job", 1)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#keys", "job")
	p.open("#create")
	p.Text("#control .said", readOnly)
	p.Await("[...document.querySelectorAll('#control :is(input, .send)')].every(e => !e.checkVisibility())")
	p.Shoot("read-only")
	p.press(keyEscape)
	p.awaitClosed()
	p.openKey("job")
	p.Text("#panel .release", "Release")
	p.Click("#panel .release")
	p.Text("#panel footer", readOnly)
}

func TestWhatHappensWithoutALeaderIsShownAfterward(t *testing.T) {
	f := start(t, 3)
	leader := leaderOf(t, f)
	frozen, dead := f.Nodes[(leader.Slot+1)%3], f.Nodes[(leader.Slot+2)%3]
	setSemaphore(t, leader, "door", `{"capacity":1}`)
	hang(t, leader.Addr)
	p := openDoor(t, "http://"+leader.Admin)
	p.keepsFailing("ERR_", "412", "502", "503")
	p.Text("#keys .address", "^127.0.0.1$")
	dead.Kill()
	p.Text("#marks", "is down")

	p.open("[data-control=pause]")
	signal := func(s syscall.Signal) {
		if err := frozen.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	p.Click("#control .send")
	p.Text("#state", "^NO LEADER$")
	p.openKey(stuckKey)
	p.Text("#panel .key", "^Cannot load this key: there is no leader")
	signal(syscall.SIGCONT)

	// If the leader had already missed its follower, the pause was refused, and the operator confirms it again.
	p.Await("!document.body.classList.contains('old') && !document.querySelector('#control .send[aria-disabled]')")
	p.Eval("document.querySelector('#control[open] .send')?.click()", nil)
	p.Text("#sale-state", "^Paused$")
	p.Text("#marks", "Paused door")
	p.Text("#panel .key", "address unknown since a failover")
	p.Text("#keys .address", "^unknown$")
	if err := dead.Start(); err != nil {
		t.Fatal(err)
	}
	p.Await("document.querySelectorAll('#members :is(.down, .unknown)').length === 0")
	p.Await("['is down', 'is back'].map(text => document.querySelector('#marks').textContent.split(text).length).reduce((down, back) => down === back)")
	p.Await("document.querySelector('#marks').textContent.split('Paused door').length === 2")
}
