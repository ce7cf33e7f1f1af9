//go:build shops

package e2e

import (
	"encoding/json"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// vendure is Vendure's server, which has only an API.
type vendure struct{ address, staffToken string }

// storefront serves testdata/vendure/storefront.html, which reads its fields.
type storefront struct {
	API    string // origin
	Script bool   // it loads gate.js
	Bearer bool   // its session is a token instead of a cookie
}

func (s *storefront) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	page := template.Must(template.ParseFiles("testdata/vendure/storefront.html"))
	w.Header().Set("Content-Type", "text/html")
	_ = page.Execute(w, s) // a failure shows in the browser
}

func startVendure(t *testing.T) *vendure {
	t.Helper()
	if os.Getenv("NODE_PATH") == "" {
		t.Fatal("run this test with scripts/shops")
	}
	v := &vendure{address: freeAddress(t)}
	_, port, err := net.SplitHostPort(v.address)
	check(t, err)
	server := start(t, daemon.Options{
		Bin: "node", Args: []string{"testdata/vendure/server.cjs"},
		Env: []string{"PORT=" + port, "NODE_PATH=" + os.Getenv("NODE_PATH"), "VENDURE_DISABLE_TELEMETRY=true"},
	})
	await(t, "Vendure", func() bool {
		check(t, server.EndedByItself())
		return strings.Contains(server.Log(), "the shop is open")
	})
	v.askAsStaff(t, `mutation {login(username: "staff", password: "password-of-the-test") {__typename}}`, &struct{}{})
	return v
}

func (v *vendure) askAsStaff(t *testing.T, query string, data any) {
	t.Helper()
	body, err := json.Marshal(map[string]string{"query": query})
	check(t, err)
	r, err := http.NewRequest(http.MethodPost, "http://"+v.address+"/admin-api", strings.NewReader(string(body)))
	check(t, err)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+v.staffToken)
	response, err := (&http.Client{Timeout: patience}).Do(r)
	check(t, err)
	defer response.Body.Close()
	check(t, json.NewDecoder(response.Body).Decode(&struct{ Data any }{data}))
	if token := response.Header.Get("Vendure-Auth-Token"); token != "" {
		v.staffToken = token
	}
}

// orders counts carts too.
func (v *vendure) orders(t *testing.T) int {
	t.Helper()
	var data struct{ Orders struct{ TotalItems int } }
	v.askAsStaff(t, `{orders {totalItems}}`, &data)
	return data.Orders.TotalItems
}

func TestVendure(t *testing.T) {
	shop := startVendure(t)
	inBothRooms(t, "one origin", func(p *purchase) { shop.sellBehindGate(p, "www.shop.localhost") })
	inBothRooms(t, "two hosts with one cookie", func(p *purchase) {
		shop.sellBehindGate(p, "api.shop.localhost", "--cookie-domain", "shop.localhost")
	})
	inBothRooms(t, "an API host with cookies", func(p *purchase) {
		shop.sellFromOutside(p, balancer, webdriver.OpenChromium, "www.shop.localhost", &storefront{Script: true})
	})
	for name, f := range allFronts() {
		inBothRooms(t, "bearer token through "+name, func(p *purchase) {
			shop.sellFromOutside(p, f, webdriver.OpenChromium, "cdn.localhost", &storefront{Script: true, Bearer: true})
		})
	}
	inBothRooms(t, "bearer token in Firefox", func(p *purchase) {
		shop.sellFromOutside(p, balancer, webdriver.OpenFirefox, "cdn.localhost", &storefront{Script: true, Bearer: true})
	})
}

// sellBehindGate serves the storefront, without gate.js, through the gates too.
func (v *vendure) sellBehindGate(p *purchase, apiHost string, gateFlags ...string) {
	pages, routes := &storefront{}, http.NewServeMux()
	routes.Handle("/", pages)
	routes.Handle("/shop-api", forwardTo(v.address))
	s := p.openSite(balancer, routes, gateFlags...)
	pages.API = named("http", apiHost, s.front)
	v.sell(p, s, webdriver.OpenChromium(p.t, named("http", "www.shop.localhost", s.front)), "#position")
}

// sellFromOutside puts only the API and a receipt behind the gates. The buyer's permit must also admit to that page.
func (v *vendure) sellFromOutside(p *purchase, f front, open func(*testing.T, string) *webdriver.Page, host string, pages *storefront) {
	cdn := httptest.NewServer(pages)
	p.t.Cleanup(cdn.Close)
	home := named("http", host, cdn.Listener.Addr().String())
	routes := http.NewServeMux()
	routes.Handle("/shop-api", forwardTo(v.address))
	routes.HandleFunc("/receipt", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<h1>Receipt</h1>") })
	s := p.openSite(f, routes, "--storefront", home)
	pages.API = named("http", "api.shop.localhost", s.front)
	page := open(p.t, home)
	v.sell(p, s, page, "#ticketing-gate [data-part=position]")
	page.Click("#receipt")
	page.Text("h1", "Receipt")
	s.wantRoom(p.others+1, 0)
}

func (v *vendure) sell(p *purchase, s *site, page *webdriver.Page, position string) {
	before := v.orders(p.t)
	p.awaitTurn(s, page, position)
	page.Text("#status", "^On sale$")
	page.Click("#add")
	page.Text("#status", "^In the cart$")
	page.Click("#pay")
	page.Text("#status", "^PaymentSettled for 1$")
	s.wantRoom(p.others+1, 0)
	if placed := v.orders(p.t) - before; placed != 1 {
		p.t.Errorf("%d orders, want 1", placed)
	}
}
