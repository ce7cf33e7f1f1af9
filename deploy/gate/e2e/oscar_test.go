//go:build shops

package e2e

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// oscar is django-oscar in gunicorn.
type oscar struct{ address, database string }

func startOscar(t *testing.T) *oscar {
	t.Helper()
	project, err := filepath.Abs("testdata/oscar")
	check(t, err)
	dir := t.TempDir()
	o := &oscar{address: freeAddress(t), database: filepath.Join(dir, "shop.db")}
	env := []string{"PYTHONPATH=" + project, "PYTHONDONTWRITEBYTECODE=1", "DJANGO_SETTINGS_MODULE=shop_settings", "SHOP_DIR=" + dir}
	output(t, env, "python", "testdata/oscar/seed.py")
	web := startWorkers(t, env, "gunicorn", "django.core.wsgi:get_wsgi_application()", "--threads", "4", "--timeout", "120", "--bind", o.address)
	awaitStatus(t, web, "http://"+o.address+"/catalogue/", http.StatusOK)
	return o
}

func (o *oscar) orders(t *testing.T) int {
	t.Helper()
	const script = `import sqlite3, sys; print(*sqlite3.connect(sys.argv[1]).execute("SELECT count(*) FROM order_order").fetchone())`
	count, err := strconv.Atoi(strings.TrimSpace(string(output(t, nil, "python", "-c", script, o.database))))
	check(t, err)
	return count
}

func TestOscar(t *testing.T) {
	shop := startOscar(t)
	inBothRooms(t, "HTTPS", func(p *purchase) { shop.sell(p, "https", webdriver.OpenChromium) })
	inBothRooms(t, "plain HTTP", func(p *purchase) { shop.sell(p, "http", webdriver.OpenChromium) }) // without Sec-Fetch headers
	inBothRooms(t, "HTTPS in Firefox", func(p *purchase) { shop.sell(p, "https", webdriver.OpenFirefox) })
}

func (o *oscar) sell(p *purchase, scheme string, open func(*testing.T, string) *webdriver.Page) {
	s := p.openSite(balancer, forwardTo(o.address), "--open", "/(static|media)/", "--done", "/checkout/thank-you/")
	address := s.front
	if scheme == "https" {
		gate := forwardTo(s.gates[0])
		terminator := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("X-Forwarded-Proto", "https")
			gate.ServeHTTP(w, r)
		}))
		p.t.Cleanup(terminator.Close)
		address = terminator.Listener.Addr().String()
	}
	before := o.orders(p.t)

	home := named(scheme, "shop.test", address)
	page := open(p.t, home+"/catalogue/ticket_1/")
	p.awaitTurn(s, page, "#position")
	press(page, "#add_to_basket_form button[type=submit]")
	press(page, `#messages a[href="/checkout/"]`)
	fill(page, "input[name=username]", "buyer@example.com")
	page.Eval(`document.querySelector("input[name=options][value=anonymous]").checked = true`, nil)
	press(page, "form:has(input[name=username]) button[type=submit]")
	press(page, "#view_preview")
	loaded(page, "#place-order")
	s.wantRoom(p.others+1, 0)
	press(page, "#place-order")
	page.Text("h1", `Order \d+: confirmation`)
	s.wantRoom(p.others, 0)
	if placed := o.orders(p.t) - before; placed != 1 {
		p.t.Errorf("%d orders, want 1", placed)
	}
}

// press clicks without scrolling, which the shop's stylesheet animates.
func press(page *webdriver.Page, selector string) {
	loaded(page, selector)
	page.Eval("document.querySelector("+strconv.Quote(selector)+").click()", nil)
}
