package shop_test

import (
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// WebDriver's codes for keys.
const (
	keyTab   = "\uE004"
	keyEnter = "\uE007"
	keyRight = "\uE014"
	keyDown  = "\uE015"
)

// press waits until the screen takes keys.
func (p phone) press(keys ...string) {
	p.awaitSettled()
	p.pressNow(keys...)
}

func (p phone) pressNow(keys ...string) {
	var actions []map[string]string
	for _, key := range keys {
		actions = append(actions, map[string]string{"type": "keyDown", "value": key}, map[string]string{"type": "keyUp", "value": key})
	}
	p.Ask("/actions", map[string]any{"actions": []any{map[string]any{"type": "key", "id": "keyboard", "actions": actions}}}, nil)
}

// openCart returns a suspended phone that shows a cart with the first seat.
func openCart(t *testing.T, url string) phone {
	p := openPhone(t, url)
	p.shows("seats")
	p.suspend()
	p.choose(0)
	p.Click(reserveButton)
	p.shows("cart")
	return p
}

func TestBrowserNamesTheSeatOfALostTie(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -seats 2")
	p := openPhone(t, url)
	p.shows("seats")
	p.suspend()
	p.choose(0)
	newVisitor(t, url).expect("cart", "", "reserve", 0)
	p.Click("[data-action=reserve]")
	p.Text("#notice", "^Seat 1A is now in another buyer’s cart.$")

	p.choose(1)
	rival := newVisitor(t, url)
	rival.expect("cart", "", "reserve", 1)
	rival.expect("bought", "", "pay", 1)
	newVisitor(t, url).await("all-in-carts", "view")
	p.Click("[data-action=reserve]")
	p.Text("#notice", "^Seat 1B was just sold.$")
}

func TestBrowserKeepsTheCartWhileAPaymentIsRetried(t *testing.T) {
	url, server := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -seats 5")
	p := openCart(t, url)
	server.Kill()
	p.Click("[data-action=pay]")
	p.shows("offline")
	p.Await("[...document.querySelectorAll('#cart button')].every(button => button.disabled)")
	p.Text("[data-action=pay]", "^Paying…$")
}

func TestBrowserForgetsTheSeatsOfAnEndedCart(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 0 -seats 5 -standing 5 -cart 15m")
	p := openCart(t, url)

	p.anotherWindow(t, url).expect("seats", "", "cancel")
	p.suspend()
	p.Text("#notice", "no longer held")
	p.Await("!document.querySelector('[aria-pressed=true]') && !document.querySelector('[data-action=stand]').disabled")
}

func TestBrowserBuysByKeyboardAfterAPause(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 2 -open-in 0")
	rival := newVisitor(t, url)
	rival.await("seats", "join")
	rival.expect("cart", "", "reserve", 1)
	must(t, d.operator.PauseSemaphore(t.Context(), saleName))
	p := openPhone(t, url)
	p.shows("paused")
	must(t, d.operator.ResumeSemaphore(t.Context(), saleName))
	p.Await("document.getElementById('paused').hidden")

	p.press(keyTab, keyEnter)
	p.shows("seats")
	p.Await("document.querySelector('#map :nth-child(2)').disabled")
	p.Await("[...document.querySelectorAll('#map button')].every(seat => seat.offsetWidth >= 36 && seat.offsetHeight >= 44)")
	p.press(keyTab, keyRight, keyDown, keyEnter, keyTab, keyEnter)
	p.shows("cart")
	p.press(keyTab, keyEnter)
	p.Text("#bought .tickets", "^Seat 2C$")
}

func TestBrowserBuysStandingTickets(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -standing 7")
	p := openPhone(t, url)
	p.Text("#standing-left", "^7 left$")
	p.choose(0)
	p.Await("document.querySelector('[data-action=stand]').disabled") // it would not pay for that seat
	p.choose(0)
	p.Click("#quantity :nth-child(4)")
	p.Text("[data-action=stand]", `^Pay \$120$`)
	p.Await("document.documentElement.scrollWidth <= 390")
	p.Shoot("shop-standing")
	p.suspend()
	rival := newVisitor(t, url)
	rival.expect("bought", "", "stand", 4)
	observer := newVisitor(t, url)
	eventually(t, "the new stock", func() bool { return observer.do("view").StandingLeft == 3 })
	p.Click("[data-action=stand]")
	p.Text("#notice", noticeFewStanding)
	p.Await("document.querySelector('#quantity :nth-child(4)').disabled && document.querySelector('[data-action=stand]').disabled")
	p.Click("#quantity :nth-child(3)")
	p.Click("[data-action=stand]")
	p.Text("#bought .tickets", `^(Standing\s*){3}$`)
	p.Shoot("shop-standing-bought")
}

func TestBrowserKeepsTheCartOfAnotherWindow(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 1 -open-in 0 -seats 500 -standing 5 -cart 15m")
	p := openPhone(t, url)
	p.shows("welcome")
	p.Click("[data-action=join]")
	p.shows("seats")
	p.Eval("scrollTo(0, 1000)", nil)
	p.sees("#seats .timer")
	p.Shoot("shop-scrolled")
	p.Eval("scrollTo(0, 0)", nil)
	p.suspend()
	other := p.anotherWindow(t, url)

	t.Log("Pay for standing tickets in a window that does not know of the cart")
	other.expect("cart", "", "reserve", 1)
	p.Click("[data-action=stand]")
	p.Text("#notice", "^You have seats in your cart, so nothing was bought")
	p.Text("#cart .tickets", "^Seat 1B$")

	t.Log("Pay for a cart that has been emptied, and then lose the visit")
	other.expect("seats", "", "cancel")
	p.Click(payButton)
	const emptied = "^Your cart has been emptied, and you were not charged."
	p.Text("#notice", emptied+"$")
	must(t, d.operator.PurgeSemaphore(t.Context(), saleName, reservation.Purge{Holders: true}))
	p.suspend()
	p.Text("#notice", emptied+" "+noticeRemoved+"$")

	t.Log("Reload the tickets without Ticketing")
	other.await("seats", "join")
	other.expect("bought", "", "stand", 1)
	d.cluster.Nodes[0].Kill()
	p.visit(url)
	p.Text("#bought .tickets", "^Standing$")
	var took float64
	p.Eval("performance.getEntriesByName(location.origin + '/api/view')[0].duration", &took)
	t.Logf("the tickets took %.0f ms", took)
}
