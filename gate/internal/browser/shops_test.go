package browser

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// findLibraries returns the directory in which scripts/test has installed the npm packages of
// testdata/libraries.txt. It skips the test if they are missing or outdated.
func findLibraries(t *testing.T) string {
	t.Helper()
	wanted, err := os.ReadFile("testdata/libraries.txt")
	if err != nil {
		t.Fatal(err)
	}
	tools := cmp.Or(os.Getenv("TICKETING_TOOLS"), filepath.Join(os.TempDir(), "ticketing-tools"))
	dir := filepath.Join(tools, "browser-libraries")
	installed, err := os.ReadFile(filepath.Join(dir, "installed"))
	if err != nil || !slices.Equal(strings.Fields(string(installed)), strings.Fields(string(wanted))) {
		t.Skip("needs the npm packages that `scripts/test browsers` installs")
	}
	return filepath.Join(dir, "node_modules")
}

// inBothRooms runs a scenario in an empty room and behind a queue.
func inBothRooms(t *testing.T, page *webdriver.Page, name string, scenario func(*room)) {
	for kind, queued := range map[string]bool{"empty": false, "queue": true} {
		t.Run(name+"/"+kind, func(t *testing.T) {
			r := newRoom(t, page)
			r.queued = queued
			scenario(r)
		})
	}
}

// TestShops follows a buyer whose visit has ended, in shops that do not load their pages in the usual way.
func TestShops(t *testing.T) {
	t.Parallel()
	dir := findLibraries(t)
	page := webdriver.Open(t, "about:blank")
	for name, file := range map[string]string{
		"htmx 2": "htmx2/dist/htmx.js", "htmx 4": "htmx4/dist/htmx.js", "Turbo": "@hotwired/turbo/dist/turbo.es2017-umd.js",
	} {
		inBothRooms(t, page, name+" link", func(r *room) { libraryLink(r, filepath.Join(dir, file)) })
		inBothRooms(t, page, name+" form", func(r *room) { libraryForm(r, filepath.Join(dir, file)) })
	}
	inBothRooms(t, page, "service worker that passes requests on", func(r *room) { serviceWorker(r, "event.request") })
	inBothRooms(t, page, "service worker that makes its own", func(r *room) { serviceWorker(r, "event.request.url") })
	inBothRooms(t, page, "cached page", cachedPage)
	inBothRooms(t, page, "3-D Secure frame", bankFrame)
}

// serve adds a route with a fixed response, and headers as pairs of name and value.
func (r *room) serve(pattern, contentType, body string, headers ...string) {
	r.routes.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		fmt.Fprint(w, body)
	})
}

func (r *room) servePage(pattern, body string, headers ...string) {
	r.serve(pattern, "text/html", `<!doctype html><link rel="icon" href="data:,">`+body, headers...)
}

// enter loads a page as an admitted buyer.
func (r *room) enter(uri, heading string) {
	r.server.SetSemaphore("door", 5)
	r.Load(r.url + uri)
	r.Text("h1", heading)
}

// endVisit lets every visit run out. In a queue, three others then wait for a permit.
func (r *room) endVisit() {
	r.server.Advance(2 * time.Hour)
	if !r.queued {
		r.server.SetSemaphore("door", 5)
		return
	}
	r.server.SetSemaphore("door", 0)
	r.enqueue(3)
}

// awaitTurn checks that a queued buyer sees the position in the element, and then admits everyone.
func (r *room) awaitTurn(selector string) {
	r.t.Helper()
	if !r.queued {
		return
	}
	r.Text(selector, `\b4\b`)
	r.wantRoom(0, 4)
	r.wantOrders(0)
	r.server.SetSemaphore("door", 5)
}

func (r *room) wantOnePermit() {
	r.t.Helper()
	if r.queued {
		r.wantRoom(4, 0)
		return
	}
	r.wantRoom(1, 0)
}

func (r *room) wantOrders(count int) {
	r.t.Helper()
	if orders := r.shop.Orders(); len(orders) != count {
		r.t.Fatalf("orders: %q, want %d", orders, count)
	}
}

// enterLibraryPage loads a page whose link and form the library takes over. Turbo needs no attributes.
func (r *room) enterLibraryPage(library string) {
	r.routes.HandleFunc("/static/library.js", func(w http.ResponseWriter, req *http.Request) { http.ServeFile(w, req, library) })
	r.servePage("/gig", `<script src="/static/library.js"></script><body><h1>Gig</h1><a id="link" href="/checkout" hx-boost="true">Checkout</a>
		<form method="post" action="/order" hx-boost="true"><button id="pay">Pay</button></form>`)
	r.enter("/gig", "Gig")
	r.Eval("window.sameDocument = true", nil)
}

func libraryLink(r *room, library string) {
	r.enterLibraryPage(library)
	r.endVisit()
	r.Click("#link")
	r.awaitTurn("#position")
	r.Text("h1", "Checkout")
	r.Await(`location.pathname === "/checkout"`)
	r.wantOnePermit()
}

func libraryForm(r *room, library string) {
	r.enterLibraryPage(library)
	r.endVisit()
	r.Click("#pay")
	r.awaitTurn("#position")
	r.Text("h1", "It is your turn")
	r.Text("#unsent", "did not reach the shop")
	r.Click("#next")
	r.Text("h1", "Gig")
	r.wantOrders(0)
	r.Click("#pay")
	r.Text("h1", "Thank you")
	r.wantOrders(1)
}

func serviceWorker(r *room, request string) {
	r.serve("/static/worker.js", "text/javascript", `
		addEventListener("activate", event => event.waitUntil(clients.claim()));
		addEventListener("fetch", event => event.respondWith(fetch(event.request.method === "GET" ? `+request+` : event.request)));`,
		"Service-Worker-Allowed", "/")
	r.servePage("/gig", `<h1>Gig</h1><a id="link" href="/checkout">Checkout</a>
		<script>navigator.serviceWorker.register("/static/worker.js", {scope: "/"})</script>`)
	r.enter("/gig", "Gig")
	r.Await("navigator.serviceWorker.controller")
	defer r.Command("Storage.clearDataForOrigin", map[string]any{"origin": r.url, "storageTypes": "service_workers"})
	r.endVisit()
	r.Click("#link")
	r.awaitTurn("#position")
	r.Text("h1", "Checkout")
	r.wantOnePermit()
}

func cachedPage(r *room) {
	r.servePage("/gig", "<h1>Gig</h1>", "Cache-Control", "public, max-age=86400")
	r.enter("/gig", "Gig")
	r.Load("about:blank")
	r.endVisit()
	r.Load(r.url + "/gig")
	r.awaitTurn("#position")
	r.Text("h1", "Gig")
	r.wantOnePermit()
}

// bankFrame has the bank post to an open return URL, which redirects the frame to a protected page. Neither request has the cookie.
func bankFrame(r *room) {
	r.servePage("/pay", `<h1>Paying</h1><script>onmessage = event => document.querySelector("h1").textContent = event.data</script>
		<iframe src="`+r.elsewhere+`/bank"></iframe>`)
	r.servePage("/bank", `<form method="post" action="`+r.url+`/static/return"></form><script>document.forms[0].submit()</script>`)
	r.routes.Handle("POST /static/return", http.RedirectHandler("/result", http.StatusSeeOther))
	r.servePage("/result", `<script>parent.postMessage("Paid", "*")</script>`)
	r.enter("/", "Shop")
	waiting := 0
	if r.queued {
		waiting = 3
		r.server.SetSemaphore("door", 1)
		r.enqueue(waiting)
	}
	r.Load(r.url + "/pay")
	r.Text("h1", "Paid")
	r.Load(r.url + "/checkout") // with the same cookie
	r.Text("h1", "Checkout")
	r.wantRoom(1, waiting)
}
