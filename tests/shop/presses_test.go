package shop_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"regexp"
	"testing"
)

const (
	payButton     = "[data-action=pay]"
	reserveButton = "[data-action=reserve]"
	standButton   = "[data-action=stand]"
)

type point struct{ X, Y float64 }

func (p phone) middle(selector string) point {
	var box struct{ X, Y, Width, Height float64 }
	p.Eval(fmt.Sprintf("document.querySelector(%q).getBoundingClientRect().toJSON()", selector), &box)
	return point{box.X + box.Width/2, box.Y + box.Height/2}
}

// tapAt presses whatever is at a point, with the "mouse" or by "touch".
func (p phone) tapAt(at point, pointer string) {
	p.Ask("/actions", map[string]any{"actions": []any{map[string]any{
		"type": "pointer", "id": pointer, "parameters": map[string]any{"pointerType": pointer},
		"actions": []map[string]any{
			{"type": "pointerMove", "x": int(at.X), "y": int(at.Y)},
			{"type": "pointerDown", "button": 0},
			{"type": "pointerUp", "button": 0},
		},
	}}}, nil)
}

// freeze waits until the page has settled. Its next change then stays new until thaw, however slow this machine is.
func (p phone) freeze() {
	p.awaitSettled()
	p.Command("Animation.setPlaybackRate", map[string]any{"playbackRate": 0})
}

func (p phone) thaw() { p.Command("Animation.setPlaybackRate", map[string]any{"playbackRate": 1}) }

// expectIgnored presses a button with the mouse, a finger and the keyboard, and requires that none of the three clicks reaches it.
func (p phone) expectIgnored(selector string) {
	p.Eval(`void (() => {
		window.clicks = { made: 0, passed: 0 };
		window.countMade ??= () => clicks.made++;
		window.countPassed ??= () => clicks.passed++;
		addEventListener("click", countMade, { capture: true });
		document.addEventListener("click", countPassed, { capture: true });
	})()`, nil)
	p.tapAt(p.middle(selector), "mouse")
	p.tapAt(p.middle(selector), "touch")
	p.Await("clicks.made === 2")
	p.Eval(fmt.Sprintf("document.querySelector(%q).focus()", selector), nil)
	p.pressNow(keyEnter)
	p.Await("clicks.made === 3 && clicks.passed === 0")
}

func TestBrowserBuysNothingUnseen(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -seats 9 -cart 15m")
	p := openPhone(t, url)
	p.shows("seats")
	p.suspend()
	other := p.anotherWindow(t, url)

	t.Log("Reserve on a map that does not know of the other window's cart")
	p.choose(0)
	other.expect("cart", "", "reserve", 1)
	p.freeze()
	p.Click(reserveButton)
	p.Text("#notice", noticeOtherCart)
	p.Text("#cart .tickets", "^Seat 1B$")
	p.expectIgnored(payButton)
	p.expectIgnored("[data-action=cancel]")
	p.thaw()

	t.Log("Pay for a cart that has changed")
	other.expect("cart", "", "reserve", 2, 3)
	p.freeze()
	p.Click(payButton)
	p.Text("#cart .tickets", `^Seat 1C\s+Seat 1D$`)
	p.expectIgnored(payButton)

	t.Log("Each ignored press starts the moment again")
	p.Eval("void (document.getAnimations()[0].currentTime = 400)", nil)
	p.expectIgnored(payButton)
	p.Await("document.getAnimations()[0].currentTime === 0")
	p.thaw()
	p.Shoot("shop-other-window")

	t.Log("A poll brings the change during Change seats")
	p.Click("#change")
	other.expect("cart", "", "reserve", 4)
	p.freeze()
	p.suspend()
	p.Text("#notice", "changed in another window")
	p.expectIgnored(payButton)
	p.thaw()

	other.expect("cart", "", "view")
	p.Click(payButton)
	p.Text("#bought .tickets", "^Seat 1E$")
}

func TestBrowserIgnoresPressesOnButtonsThatHaveMoved(t *testing.T) {
	url, server := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -seats 5 -cart 15m")
	p := openPhone(t, url)
	p.shows("seats")
	p.choose(0)
	p.freeze()
	p.Click(reserveButton)
	p.Text("#cart .tickets", "^Seat 1A$")
	p.expectIgnored(payButton)
	p.thaw()

	p.freeze()
	server.Kill()
	p.Await("!document.getElementById('offline').hidden")
	p.expectIgnored(payButton)
}

func TestBrowserKeepsTheNoticeOfALostSeat(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -standing 5 -cart 15m")
	p := openPhone(t, url)
	p.shows("seats")
	p.suspend()
	p.choose(0, 1)
	newVisitor(t, url).expect("cart", "", "reserve", 1)
	p.freeze()
	p.Click(reserveButton)
	const lost = "^Seat 1B is now in another buyer’s cart.$"
	p.Text("#notice", lost)
	p.expectIgnored(reserveButton)
	p.thaw()
	p.Shoot("shop-lost-seat")

	p.Click(reserveButton)
	p.Text("#cart .tickets", "^Seat 1A$")
	p.shows("cart")
	p.Text("#notice", lost)
}

func TestBrowserBuysNothingThroughANotice(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -standing 5 -cart 15m")
	p := openPhone(t, url)
	p.shows("seats")
	p.choose(0)
	newVisitor(t, url).expect("cart", "", "reserve", 0)
	p.Text("#notice", "^Seat 1A")
	p.Eval(fmt.Sprintf("scrollBy(0, %f)", p.middle(standButton).Y-p.middle("#notice").Y), nil)

	p.freeze()
	p.tapAt(p.middle(standButton), "touch")
	p.Text("#notice", "^$")
	p.expectIgnored(standButton)
	p.thaw()
	p.anotherWindow(t, url).expect("seats", "", "view")
}

func TestBrowserKeepsTheMapStillWhenACartExpires(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -standing 5 -cart 4s")
	p := openCart(t, url)
	p.Click("#change")
	p.Shoot("shop-change-with-standing")
	before := p.middle("#map")
	p.anotherWindow(t, url).await("seats", "view")
	p.suspend()
	p.Text("#notice", noticeExpired)
	if after := p.middle("#map"); after != before {
		t.Errorf("the map has moved from %v to %v", before, after)
	}
}

func TestBrowserExplainsAnExpiredCartOnce(t *testing.T) {
	url, _ := deploy(t, 1, sqliteFile(t)).webServer("-capacity 0 -seats 5 -cart 3s")
	p := openCart(t, url)
	p.anotherWindow(t, url).await("seats", "view")

	for _, want := range []string{noticeExpired, ""} {
		p.visit(url)
		p.shows("seats")
		p.Text("#notice", "^"+regexp.QuoteMeta(want)+"$")
	}
}

func TestBrowserAsksForCookies(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 1 -open-in 0")
	target, err := neturl.Parse(url)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(response *http.Response) error {
		response.Header.Del("Set-Cookie")
		return nil
	}
	withoutCookies := httptest.NewServer(proxy)
	t.Cleanup(withoutCookies.Close)

	p := openPhone(t, withoutCookies.URL)
	p.shows("welcome")
	p.Click("[data-action=join]")
	p.Text("#notice", noticeNoCookie)
	room, err := d.reservations.Semaphore(t.Context(), saleName)
	must(t, err)
	if room.Inside+room.Waiting != 0 {
		t.Errorf("a place that nobody can use was taken: %+v", room)
	}
}
