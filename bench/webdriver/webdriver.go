// Package webdriver drives headless Chromium and Firefox, for the tests of the dashboard, the gate and the example shop.
package webdriver

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience is how long a test waits for the page to reach a state.
const patience = 60 * time.Second

// elementKey is the field in which WebDriver returns an element reference.
const elementKey = "element-6066-11e4-a52e-4f735466cecf"

// Page is one tab. Use it from the test's goroutine: any failure ends the test.
type Page struct {
	t       *testing.T
	session string // URL at the driver
}

// Load navigates to url.
func (p *Page) Load(url string) {
	p.t.Helper()
	p.Ask("/url", map[string]any{"url": url}, nil)
}

// For returns the same tab for a subtest, so that subtests can share a browser.
func (p *Page) For(t *testing.T) *Page { return &Page{t: t, session: p.session} }

// Ask sends a WebDriver command and decodes its value into answer, unless that is nil.
func (p *Page) Ask(command string, args map[string]any, answer any) {
	p.t.Helper()
	if err := p.try(command, args, answer); err != nil {
		p.t.Fatal(err)
	}
}

func (p *Page) try(command string, args map[string]any, answer any) error {
	body, err := json.Marshal(args)
	if err != nil {
		return err
	}
	resp, err := http.Post(p.session+command, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %.300s", command, body, said)
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(said, &struct{ Value any }{answer})
}

// Console returns the warnings and errors logged since the last call, except failed requests that match expected.
func (p *Page) Console(expected ...string) (got []string) {
	p.t.Helper()
	var entries []struct{ Level, Message string }
	p.Ask("/se/log", map[string]any{"type": "browser"}, &entries)
	for _, e := range entries {
		if strings.Contains(e.Message, "Failed to load resource") && slices.ContainsFunc(expected, func(part string) bool { return strings.Contains(e.Message, part) }) {
			continue
		}
		got = append(got, e.Level+": "+e.Message)
	}
	return got
}

// Eval decodes the value of a JavaScript expression into answer.
func (p *Page) Eval(expression string, answer any) {
	p.t.Helper()
	p.Ask("/execute/sync", map[string]any{"script": "return " + expression, "args": []any{}}, answer)
}

// Await waits until a JavaScript expression is true.
func (p *Page) Await(expression string) {
	p.t.Helper()
	p.awaitText(fmt.Sprintf("(%s) ? '' : null", expression))
}

// Text waits until the text of the selector's first element matches pattern, and returns it.
func (p *Page) Text(selector, pattern string) string {
	p.t.Helper()
	return p.awaitText(fmt.Sprintf("[document.querySelector(%q)?.innerText ?? ''].find(text => new RegExp(%q, 's').test(text))", selector, pattern))
}

// URL waits until the page has loaded, and returns its address.
func (p *Page) URL() string {
	p.t.Helper()
	return p.awaitText("location.href")
}

// awaitText waits until the page has loaded and an expression yields a string. An error does not end the wait, because a page that
// navigates by itself interrupts the evaluation.
func (p *Page) awaitText(expression string) string {
	p.t.Helper()
	script := map[string]any{"script": "return document.readyState === 'complete' ? (" + expression + ") : null", "args": []any{}}
	for deadline := time.Now().Add(patience); ; <-time.After(50 * time.Millisecond) {
		var text *string
		err := p.try("/execute/sync", script, &text)
		if err == nil && text != nil {
			return *text
		}
		if time.Now().After(deadline) {
			p.Shoot("failed")
			var body string
			p.Eval("document.documentElement.innerText", &body)
			p.t.Fatalf("not within %v: %s (error: %v)\nthe page says:\n%.1500s", patience, expression, err, body)
		}
	}
}

// Click clicks the selector's first element.
func (p *Page) Click(selector string) {
	p.t.Helper()
	var element map[string]string
	p.Ask("/element", map[string]any{"using": "css selector", "value": selector}, &element)
	p.Ask("/element/"+element[elementKey]+"/click", map[string]any{}, nil)
}

// Command sends a DevTools command.
func (p *Page) Command(name string, params map[string]any) {
	p.t.Helper()
	p.Ask("/goog/cdp/execute", map[string]any{"cmd": name, "params": params}, nil)
}

// Look sets the window size and the color scheme.
func (p *Page) Look(width, height int, scheme string) {
	p.t.Helper()
	p.Command("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
	p.Command("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": scheme}}})
	p.Await(fmt.Sprintf("innerWidth === %d && matchMedia('(prefers-color-scheme: %s)').matches", width, scheme))
}

// Shoot saves a screenshot in the directory $SCREENSHOTS, if that is set.
func (p *Page) Shoot(name string) {
	p.t.Helper()
	folder := os.Getenv("SCREENSHOTS")
	if folder == "" {
		return
	}
	var picture string
	if err := p.try("/goog/cdp/execute", map[string]any{"cmd": "Page.captureScreenshot", "params": map[string]any{}}, &struct{ Data *string }{&picture}); err != nil {
		p.t.Fatal(err)
	}
	content, err := base64.StdEncoding.DecodeString(picture)
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, name+".png"), content, 0o644)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}
