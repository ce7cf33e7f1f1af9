//go:build shops

// Package browser buys from the Django shop in Chromium. test_browser.py starts the shop and the
// gate, runs this test, and then checks the books.
package browser

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

const (
	reviewButton = "button:not([formaction]):not([form])"
	bestButton   = "button[form=best]"
	firstOrder   = `Seat A1\s+Seat A6\s+2 × Floor, standing\s+Total\s+€180\.00`
)

type buyer struct {
	*webdriver.Page
	t *testing.T
}

func TestBuyer(t *testing.T) {
	shop := "http://" + os.Getenv("GATE")
	ann := buyer{webdriver.OpenChromium(t, "about:blank"), t}
	first := ann.openTab(shop)
	ann.choose(shop, first)
	ann.sendFromTwoTabs(shop, first)
	receipt := ann.payAfterDeclineAndBack()
	ann.Load(shop + "/?seat=gala-A1")
	ann.see("lost-seat", "Taken, and no longer selected: A1")
	ann.cancelAndStartDebit()

	pause := exec.Command("ticketing", "semaphore", "pause", "door", "--admin", os.Getenv("GATE_ADMIN"))
	out, err := pause.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	other := buyer{webdriver.OpenChromium(t, receipt), t}
	other.see("second-browser", `Your order is paid.*`+firstOrder)
	other.Load(shop + "/orders/7")
	other.see("not-found", "Page not found")
}

// choose puts A5 into the cart, which an outdated tab must not replace, and then selects other seats without updating it.
func (b buyer) choose(shop, first string) {
	b.see("tickets", "Choose your tickets")
	outdated := b.openTab(shop)
	b.Click("[value=gala-A9]")

	b.switchTo(first)
	b.Click("[value=gala-A5]")
	b.enter("gala-floor", "2")
	b.Click("[formaction]")
	b.see("cart", `A5\s+€60\.00\s+In cart`)

	b.switchTo(outdated)
	b.Click("[formaction]")
	b.see("other-cart", "Your cart has changed.*gala-A5")

	b.switchTo(first)
	for _, seat := range []string{"A5", "A6", "A1"} {
		b.Click("[value=gala-" + seat + "]")
	}
}

// sendFromTwoTabs places the chosen order, and then sends another from a tab that was already open.
func (b buyer) sendFromTwoTabs(shop, first string) {
	second := b.openTab(shop)
	b.enter("gala-floor", "3")

	b.switchTo(first)
	b.Click(reviewButton)
	b.see("review", firstOrder+`.*\d more minutes`)

	b.switchTo(second)
	b.Click(reviewButton)
	b.see("unchanged", "has not changed it.*"+firstOrder)
	b.switchTo(first)
}

// payAfterDeclineAndBack returns the address of the paid order.
func (b buyer) payAfterDeclineAndBack() (receipt string) {
	b.Click("[name=pay]")
	b.see("provider", `asks for €180\.00`)
	b.Click("[value=declined]")
	b.see("declined", "That card was declined")
	for _, page := range []string{"asks for", firstOrder, "Choose your tickets|" + firstOrder} {
		b.Ask("/back", map[string]any{}, nil)
		b.Text("main", page)
	}

	// Chromium may restore the form or load the page again, which leads straight to the order.
	if strings.Contains(b.Text("h1", "."), "Choose") {
		b.t.Log("Back has restored the form")
		b.enter("gala-floor", "3")
		b.Click(reviewButton)
		b.Text("main", "has not changed it.*"+firstOrder)
	}
	b.Click("[name=pay]")
	b.Text("main", `asks for €180\.00`)
	b.Click("[value=good]")
	b.see("paid", `Your order is paid.*`+firstOrder)
	b.Eval("location.href", &receipt)
	return receipt
}

func (b buyer) cancelAndStartDebit() {
	b.Click(reviewButton)
	b.see("refused", "Choose at least one ticket")
	b.Click("a.button")
	b.Text("main", "Choose your tickets")
	b.takeBestSeats()
	b.Click(reviewButton)
	b.Text("main", `Seat A2\s+Total`)
	b.expectCover("[name=cancel]")
	b.Click("[name=cancel]")
	b.Text("main", "Your order is canceled")
	b.Ask("/refresh", map[string]any{}, nil)
	b.see("canceled", "Your order is canceled")

	b.Click("a.button")
	b.see("orders", `paid\s+€180\.00.*canceled\s+€60\.00`)
	b.enter("gala-balcony", "1\uE007") // WebDriver's code for Enter
	b.Text("main", "1 × Balcony")
	b.Click("[name=pay]")
	b.Text("main", `asks for €20\.00`)
	b.Click("[value=debit]")
	b.see("debit", "The payment is under way")
	b.Await("!document.querySelector('button')")
}

// takeBestSeats leaves A2 in the cart. A1 and A6 are sold.
func (b buyer) takeBestSeats() {
	b.Click(bestButton)
	b.see("best", `A2\s+€60\.00\s+In cart\s+A3\s+€60\.00\s+In cart\s+A4\s+€60\.00\s+A5`)
	b.Click("#count [value='5']")
	b.Click(bestButton)
	b.see("no-seats-together", "No 5 seats side by side")
	b.Click("a.button")
	b.Text("main", `A3\s+€60\.00\s+In cart`)
	b.Click("#count [value='1']")
	b.Click(bestButton)
	b.Text("main", `A2\s+€60\.00\s+In cart\s+A3\s+€60\.00\s+A4`)
}

// Click waits until the page takes taps.
func (b buyer) Click(selector string) {
	b.t.Helper()
	b.Await("document.getAnimations().length === 0")
	b.Page.Click(selector)
}

// expectCover replays the page's first moment, in which a tap must not reach the element.
func (b buyer) expectCover(selector string) {
	b.t.Helper()
	b.Command("Animation.setPlaybackRate", map[string]any{"playbackRate": 0})
	b.Ask("/refresh", map[string]any{}, nil)
	b.Await(fmt.Sprintf(`(box => document.elementFromPoint(box.x + 9, box.y + 9))(
		document.querySelector(%q).getBoundingClientRect()) === document.body`, selector))
	b.Command("Animation.setPlaybackRate", map[string]any{"playbackRate": 1})
}

// openTab loads url in a new tab, and returns its handle.
func (b buyer) openTab(url string) string {
	var tab struct{ Handle string }
	b.Ask("/window/new", map[string]any{"type": "tab"}, &tab)
	b.switchTo(tab.Handle)
	b.Load(url)
	return tab.Handle
}

func (b buyer) switchTo(tab string) { b.Ask("/window", map[string]any{"handle": tab}, nil) }

// enter replaces the content of a field by typing.
func (b buyer) enter(id, keys string) {
	b.t.Helper()
	var element map[string]string
	b.Ask("/element", map[string]any{"using": "css selector", "value": "#" + id}, &element)
	for _, reference := range element {
		b.Ask("/element/"+reference+"/clear", map[string]any{}, nil)
		b.Ask("/element/"+reference+"/value", map[string]any{"text": keys}, nil)
	}
}

// see waits for the page's text, and checks that the page is styled and fits a phone and a desktop.
func (b buyer) see(name, pattern string) {
	b.t.Helper()
	b.Text("main", pattern)
	b.Await("getComputedStyle(document.body).margin === '0px' && document.scripts.length === 0")
	for _, width := range []int{360, 1280} {
		b.Look(width, 900, "light")
		b.Await(fmt.Sprintf("document.documentElement.scrollWidth <= %d", width))
		b.Shoot(fmt.Sprintf("%s-%d", name, width))
	}
}
