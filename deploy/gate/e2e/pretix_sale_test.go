//go:build pretix

package e2e

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

func TestPretixSale(t *testing.T) {
	shop := startPretix(t)
	fronts := allFronts()
	for _, name := range slices.Sorted(maps.Keys(fronts)) {
		t.Run(name, func(t *testing.T) {
			sell(t, shop, startSite(t, fronts[name], 3, shop.address, "--preset", "pretix", "--done", pretixDone), name)
		})
	}
}

// sell takes three buyers through a room for one. The leader and a gate are killed during the first checkout.
func sell(t *testing.T, shop *pretix, s *site, name string) {
	home := origin(s.front)
	emails := []string{name + "-1@example.com", name + "-2@example.com", name + "-3@example.com"}
	first := browse(t, home+eventPath)
	reachConfirmation(first, emails[0])
	second := browse(t, home+eventPath)
	second.Text("#position", "^1$")
	third := browse(t, home+eventPath)
	third.Text("#position", "^2$")
	place := third.Text("#reference", ".")

	s.leader().Kill()
	s.processes[0].Kill()
	orderPage := confirm(first)

	reachConfirmation(second, emails[1])
	third.Text("#position", "^1$")
	third.Text("#reference", "^"+place+"$")

	// The room is full. Without cookies, the first browser is a stranger.
	first.Command("Network.clearBrowserCookies", map[string]any{})
	first.Command("Network.clearBrowserCache", map[string]any{})
	first.Console()
	first.Ask("/url", map[string]any{"url": orderPage}, nil)
	first.Text("body", emails[0])
	first.Await("window.jQuery")
	first.Ask("/url", map[string]any{"url": home + "/control/event/club/gig/orders/"}, nil)
	fill(first, "input[name=email]", "staff@example.com")
	fill(first, "input[name=password]", "password-of-the-test")
	first.Click("form button[type=submit]")
	first.Text("table", emails[0])
	if refused := slices.DeleteFunc(first.Console(), func(line string) bool { return !strings.Contains(line, "429") }); len(refused) > 0 {
		t.Errorf("the order page or the staff pages need more than the preset: %q", refused)
	}
	callAsMachine(t, shop, home, emails[0])

	confirm(second)
	reachConfirmation(third, emails[2])
	confirm(third)
	if got := shop.orders(t, name); !slices.Equal(got, emails) {
		t.Errorf("orders: %q, want %q", got, emails)
	}
}

func browse(t *testing.T, url string) *webdriver.Page {
	t.Helper()
	p := webdriver.OpenChromium(t, "about:blank")
	loadStill(p, url)
	return p
}

// loadStill turns off a tab's animations: without a GPU, pretix's spinner takes the CPU from the task that it waits for.
func loadStill(p *webdriver.Page, url string) {
	p.Command("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `{
		const still = new CSSStyleSheet();
		still.replaceSync("*, ::before, ::after { animation: none !important; transition: none !important }");
		document.adoptedStyleSheets = [still];
	}`})
	p.Load(url)
}

// reachConfirmation waits for admission, and goes through the checkout up to its last click.
func reachConfirmation(p *webdriver.Page, email string) {
	const startCheckout = `form[action*="checkout/start"] button`
	fill(p, "input[name^=item_]", "1")
	p.Click("#btn-add-to-cart")
	loaded(p, startCheckout)
	p.Click(startCheckout)
	fill(p, "input[name=email]", email)
	p.Click(".checkout-button-row button[type=submit]")
	p.Await("location.pathname.endsWith('/checkout/confirm/') && document.readyState === 'complete'")
}

// confirm places the order, and returns the URL of its page.
func confirm(p *webdriver.Page) (orderPage string) {
	p.Click(".checkout-button-row button[type=submit]")
	p.Await("location.search.includes('thanks=') && document.querySelector('.thank-you')")
	p.Eval("location.origin + location.pathname", &orderPage)
	return orderPage
}

// callAsMachine sends the requests of a door scanner, a monitor and a payment provider.
func callAsMachine(t *testing.T, shop *pretix, home, email string) {
	const event = `{"data": {"object": {"object": "of no interest"}}}` // pretix would ask Stripe about any other
	for _, call := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{http.MethodGet, "/api/v1/organizers/club/events/gig/orders/", "", http.StatusOK, email},
		{http.MethodGet, "/healthcheck/", "", http.StatusOK, ""},
		{http.MethodPost, "/_stripe/webhook/", event, http.StatusOK, "Not interested"},
		{http.MethodPost, eventPath + "stripe/webhook/", event, http.StatusOK, "Not interested"},
		{http.MethodPost, eventPath + "cart/add", "", http.StatusTooManyRequests, "waiting room"},
	} {
		request, err := http.NewRequest(call.method, home+call.path, strings.NewReader(call.body))
		check(t, err)
		request.Header.Set("Authorization", "Token "+shop.seeded.Token)
		response, err := (&http.Client{Timeout: patience}).Do(request)
		check(t, err)
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != call.status || !strings.Contains(string(body), call.want) {
			t.Errorf("%s %s: %s, %v: %.200s", call.method, call.path, response.Status, err, body)
		}
	}
}
