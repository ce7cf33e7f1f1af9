package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate/internal/script"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// TestScriptSendsItsTicketToNoSimilarOrigin calls the script's own checks, and so requests none of the URLs.
func TestScriptSendsItsTicketToNoSimilarOrigin(t *testing.T) {
	t.Parallel()

	// The gate's origin has no port, so that a longer host or a port can follow it.
	const origin = "http://shop.test"
	const start = `Object.defineProperty(document.currentScript, "src", {value: "` + origin + `/.gate/gate.js"});
		window.fetch = () => new Promise(() => {});
	`
	const end = "})();\n"
	exposed := start + strings.TrimSuffix(string(script.Source), end) + "window.checks = {isAtGate, isForShop, survivesRedirect};\n" + end
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/.gate/gate.js" {
			w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
			io.WriteString(w, exposed)
			return
		}
		io.WriteString(w, `<!doctype html><link rel="icon" href="data:,"><script src="/.gate/gate.js"></script>`)
	}))
	t.Cleanup(server.Close)
	page := webdriver.Open(t, server.URL)
	holds := func(format string, args ...any) (result bool) {
		page.Eval(fmt.Sprintf("(() => { try { return "+format+"; } catch { return false; } })()", args...), &result)
		return result
	}

	// The browser's parser says where a URL leads.
	for _, other := range append(seeds.Near(origin), origin) {
		const misjudges = `((url, gate) => [
			checks.isAtGate(url.href), checks.isForShop(url), checks.survivesRedirect("Authorization", {url: gate}, {url: url.href}),
		].some(passes => passes !== (url.origin === gate)))(new URL(%q, location.href), %q)`
		if holds(misjudges, other+"/cart", origin) {
			t.Errorf("%s/cart is misjudged", other)
		}
	}
	for url, want := range map[string]bool{
		origin + "/cart": true, strings.Replace(origin, "//", "//user:password@", 1) + "/cart": true,
		"http://other.test/@" + strings.TrimPrefix(origin, "http://") + "/cart": false,
	} {
		if holds("checks.isAtGate(%q)", url) != want {
			t.Errorf("%s is at the gate: %t", url, !want)
		}
	}
	seeds.OnlyWithPrefix(t, "a route of the gate", ".gate/", func(path string) bool {
		return !holds("checks.isForShop(%q)", origin+"/"+path)
	})
}
