// Package browser tries the dashboard as an operator sees it: headless Chromium in front of real daemons with a sale going on. It
// speaks to the browser through chromedriver, as the W3C's WebDriver has it, and has no code besides its tests.
package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// patience is how long the page may take for what it does at once on an idle machine.
const patience = 30 * time.Second

// page is one tab. A test uses it from its own goroutine, and whatever goes wrong ends the test.
type page struct {
	t *testing.T
	*webdriver.Page
	failing []string // requests that are expected to fail from now on
}

// openPage logs in with a browser that ends with the test. What the page logs as a warning or an error fails it, and so does what its
// policy has refused.
func openPage(t *testing.T, url string) *page {
	t.Helper()
	return openPageWith(t, url, adminToken)
}

// openPageWith is openPage with another admin token.
func openPageWith(t *testing.T, url, token string) *page {
	t.Helper()
	p := &page{t: t, Page: webdriver.Open(t, "about:blank")}
	p.LogIn(url, token)
	p.failing = []string{"favicon.ico"} // only the page of the login asks for it
	t.Cleanup(p.silent)
	return p
}

// silent fails the test for what the console of the browser has got since it was last looked at.
func (p *page) silent() { p.t.Helper(); p.silentBut() }

// silentBut is silent with exceptions: the browser itself writes a line for each request that was answered with an error.
func (p *page) silentBut(expected ...string) {
	p.t.Helper()
	for _, entry := range p.Console(append(expected, p.failing...)...) {
		p.t.Errorf("console: %s", entry)
	}
}

// keepsFailing is silentBut for the rest of the test, for requests that the page repeats.
func (p *page) keepsFailing(expected ...string) {
	p.t.Helper()
	p.failing = append(p.failing, expected...)
	p.silent()
}

// Keys as WebDriver writes them.
const (
	keyTab    = "\uE004"
	keyEnter  = "\uE007"
	keyEscape = "\uE00C"
	keyDown   = "\uE015"
)

// press sends keys to whatever has the focus.
func (p *page) press(keys string) {
	p.t.Helper()
	var actions []map[string]any
	for _, key := range strings.Split(keys, "") {
		actions = append(actions, map[string]any{"type": "keyDown", "value": key}, map[string]any{"type": "keyUp", "value": key})
	}
	p.Ask("/actions", map[string]any{"actions": []any{map[string]any{"type": "key", "id": "keyboard", "actions": actions}}}, nil)
}

// fits fails the test if the page is wider than its window, or holds text that is cut off where it must not be.
func (p *page) fits() {
	p.t.Helper()
	var wide int
	p.Eval("document.documentElement.scrollWidth - innerWidth", &wide)
	if wide > 0 {
		p.t.Errorf("the page is %d px wider than the window", wide)
	}
	var cut []string
	p.Eval(`[...document.querySelectorAll('#state, #clock, .figures dd:first-of-type, td.token, td.waiters, td.holder, td.held, td.lease')]
		.filter(e => e.offsetParent && e.scrollWidth > e.clientWidth + 1).map(e => e.id + e.className + ': ' + e.innerText)`, &cut)
	if len(cut) > 0 {
		p.t.Errorf("cut off: %q", cut)
	}
}
