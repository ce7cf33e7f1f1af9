package shop_test

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
)

type phone struct{ *webdriver.Page }

func openPhone(t *testing.T, url string) phone {
	p := phone{webdriver.Open(t, url)}
	p.resize(390)
	t.Cleanup(func() {
		for _, entry := range p.Console("/api/") { // requests may fail while servers are killed
			t.Errorf("console: %s", entry)
		}
	})
	return p
}

func (p phone) resize(width int) {
	p.Command("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 780, "deviceScaleFactor": 2, "mobile": true})
}

func (p phone) visit(url string) { p.Ask("/url", map[string]any{"url": url}, nil) }

// Click waits until the screen takes taps.
func (p phone) Click(selector string) {
	p.awaitSettled()
	p.Page.Click(selector)
}

func (p phone) awaitSettled() { p.Await("document.getAnimations().length === 0") }

// Shoot waits until the buttons are no longer dimmed, if screenshots are kept.
func (p phone) Shoot(name string) {
	if os.Getenv("SCREENSHOTS") != "" {
		p.awaitSettled()
	}
	p.Page.Shoot(name)
}

// anotherWindow returns the phone's buyer in a window that has just loaded.
func (p phone) anotherWindow(t *testing.T, url string) visitor {
	var jar struct {
		Cookies []struct{ Name, Value string }
	}
	p.Ask("/goog/cdp/execute", map[string]any{"cmd": "Network.getCookies", "params": map[string]any{}}, &jar)
	window := newVisitor(t, url)
	for _, cookie := range jar.Cookies {
		if cookie.Name == cookieName {
			window.Cookie = cookie.Value
		}
	}
	window.do("view")
	return window
}

// suspend ends the page's polls, as a phone does in the background. The page still sends what the buyer asks for.
func (p phone) suspend() {
	p.Eval(`void (() => {
		window.setTimeout = () => 0;
		performance.clearResourceTimings();
		document.onvisibilitychange();
	})()`, nil)
	p.Await("performance.getEntriesByType('resource').some(request => request.responseStatus === 200)")
}

func (p phone) shows(stage string) {
	p.Await(fmt.Sprintf("!document.getElementById(%q).hidden", stage))
	p.Await("document.documentElement.scrollWidth <= 390 && document.cookie === ''")
	p.Shoot("shop-" + stage)
}

func (p phone) choose(seats ...int) {
	for _, seat := range seats {
		p.Click(seatButton(seat))
	}
}

// retryPauses makes 40 requests fail in virtual time, and returns the seconds after each.
func (p phone) retryPauses() (pauses []float64) {
	p.Eval(`void (() => {
		let now = Date.now();
		Date.now = () => now;
		window.pauses = [];
		window.fetch = () => Promise.reject();
		window.setTimeout = (retry, ms) => {
			now += ms;
			if (pauses.push(ms / 1000) < 40) retry();
		};
		document.onvisibilitychange();
	})()`, nil)
	p.Await("pauses.length === 40")
	p.Eval("pauses", &pauses)
	return pauses
}

func TestBrowserBacksOffAndOutlastsTheCountdown(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 1 -open-in 10m")
	p := openPhone(t, url)
	p.shows("welcome")
	p.Click("[data-action=join]")
	p.shows("counting")

	pauses := p.retryPauses()
	first, last := pauses[0], pauses[20:]
	if first > 2 || slices.Min(last) < 30 || slices.Max(last) > 60 || slices.Min(last) == slices.Max(last) {
		t.Errorf("with a hint of 60 s, the pauses are %.1f", pauses)
	}
	p.shows("opening")
	p.Text("#countdown", `^Your position is on its way\D*$`)
}

func TestBrowserKeepsItsPositionAndBuys(t *testing.T) {
	const flags = "-capacity 4 -open-in 10m -cart 10m -claim 5m"
	d := deploy(t, 3, sqliteFile(t))
	first, firstServer := d.webServer(flags)
	second, _ := d.webServer(flags)
	var ahead []visitor
	for i := range 15 {
		ahead = append(ahead, newVisitor(t, second))
		ahead[i].expect("countdown", "", "join")
	}
	p := openPhone(t, first)
	p.shows("welcome")
	p.Click("[data-action=join]")
	p.shows("countdown")
	p.Text("#countdown .timer", `^[5-9]:\d\d$`)
	behind := newVisitor(t, second)
	behind.expect("countdown", "", "join")
	must(t, d.operator.SetSemaphore(t.Context(), saleName, reservation.Controls{OpenNow: true}))
	for _, admitted := range ahead[:4] { // an unclaimed offer counts in the position
		admitted.await("seats", "view")
	}

	p.visit(first)
	p.Text("#position", "^12$")
	firstServer.Kill()
	p.visit(second)
	p.Text("#position", "^12$")
	d.killLeader()
	p.Eval("document.getElementById('position').textContent = '', performance.clearResourceTimings()", nil)
	p.Await("performance.getEntriesByType('resource').some(request => request.responseStatus === 200)")
	p.Text("#position", "^12$")

	for i, seats := range [][]int{
		{2, 3, 4}, {5, 6, 7, 8}, {13, 14}, {15, 16, 17}, {20, 21}, {23, 24, 25, 26}, {35, 36}, {48, 49}, {53, 54}, {65, 66, 67}, {70, 71},
		{83, 84, 85}, {11, 12}, {37, 38, 39}, {61, 62},
	} {
		ahead[i].await("cart", "reserve", seats...)
		if i < 12 {
			ahead[i].expect("bought", "", "pay", seats...)
		}
		if i == 8 { // the estimate is based on completed visits
			p.Text("#estimate", "min")
			p.shows("queue")
		}
	}
	behind.expect("queue", "", "view")
	p.Await("document.querySelectorAll('#map .c').length === 7")
	p.choose(42, 43, 44, 45, 46)
	p.Text("#notice", "up to four")
	p.choose(45)
	p.Text("#seats .visit", `^Your visit ends in (20:00|1\d:\d\d)$`)
	p.shows("seats")
	p.Click("[data-action=reserve]")
	p.shows("cart")

	p.Click("#change")
	p.choose(42, 45, 46)
	ahead[12].expect("cart", "", "reserve", 11, 12, 46)
	p.Text("#notice", "^Seat 5G is now in another buyer’s cart.$")
	p.Text("#selection", "^5D, 5E, 5F$")
	p.Shoot("shop-change")
	p.Click("[data-action=reserve]")
	p.shows("cart")
	p.visit(second)
	p.Text("#cart .timer", `^[5-9]:\d\d$`)
	p.Click("[data-action=pay]")
	p.shows("bought")
	p.Text("#bought", "5D.*5E.*5F")
	if sold := d.soldSeats(); !slices.Contains(sold, 45) || slices.Contains(sold, 42) {
		t.Errorf("sold %v", sold)
	}
	behind.await("seats", "view")
}

func TestBrowserShowsWhatTheOperatorDoes(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 1 -open-in 0")
	must(t, d.operator.PauseSemaphore(t.Context(), saleName))
	p := openPhone(t, url)
	p.shows("welcome")
	p.Click("[data-action=join]")
	p.Text("#position", "^1$")
	p.Text("#estimate", "^Paused$")
	p.Await("!document.getElementById('paused').hidden")
	p.Shoot("shop-paused")

	const reason = "<b>Postponed</b> & moved to June"
	must(t, d.operator.CloseSemaphore(t.Context(), saleName, reason))
	p.Text("#reason", "^"+reason+"$")
	p.shows("closed")
	if got := newVisitor(t, url).do("join"); got.Stage != "closed" || got.Reason != reason {
		t.Errorf("a newcomer sees %+v", got)
	}

	must(t, d.operator.ResumeSemaphore(t.Context(), saleName))
	p.visit(url)
	p.Text("#seats .visit", "^Your visit ends in")
	must(t, d.operator.PurgeSemaphore(t.Context(), saleName, reservation.Purge{Holders: true}))
	p.Text("#notice", "^"+noticeRemoved+"$")
	p.Shoot("shop-removed")
	p.Click("[data-action=join]")
	p.Await("!document.getElementById('seats').hidden && !document.getElementById('notice').textContent")
}

func TestBrowserCannotPayForAnExpiredCart(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	short, _ := d.webServer("-capacity 0 -seats 2 -cart 4s")
	long, _ := d.webServer("-capacity 0 -seats 2")
	p := openPhone(t, short)
	p.Text("#seats .free", "2 available")
	p.choose(0, 1)
	p.suspend()
	p.Click("[data-action=reserve]")
	p.Await("!document.getElementById('cart').hidden")

	rival := newVisitor(t, long)
	rival.await("cart", "reserve", 0, 1)
	p.Click("[data-action=pay]")
	p.Text("#notice", noticeExpired)
	p.visit(short)
	p.shows("all-in-carts")
	rival.expect("bought", "", "pay", 0, 1)
	p.shows("sold-out")
}
