package browser

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// room is a gate without permits, its server and shop, and a browser without cookies.
type room struct {
	*webdriver.Page
	t      *testing.T
	url    string
	server *clienttest.Server
	shop   *gatetest.Shop

	routes    *http.ServeMux // of the shop, to which a test can add
	elsewhere string         // another site with the same routes and no gate, which is a --storefront
	queued    bool           // a buyer without a visit will have to wait

	dropCookies, unreachable, shopDown atomic.Bool
	front                              atomic.Pointer[frontProxy]
}

// frontProxy stands between the browser and the gate.
type frontProxy func(w http.ResponseWriter, req *http.Request, gate http.Handler)

func (r *room) setFront(proxy frontProxy) { r.front.Store(&proxy) }

func newRoom(t *testing.T, page *webdriver.Page, changes ...func(*gate.Config)) *room {
	r := &room{Page: page.For(t), t: t, server: clienttest.NewServer(t), shop: gatetest.NewShop()}
	r.server.Freeze()
	r.server.SetSemaphore("door", 0)
	r.routes = http.NewServeMux()
	r.routes.Handle("/", r.shop)
	elsewhere := httptest.NewServer(r.routes)
	t.Cleanup(elsewhere.Close)
	r.elsewhere = strings.Replace(elsewhere.URL, "127.0.0.1", "localhost", 1)
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.shopDown.Load() { // a closed port could go to another process
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Access-Control-Allow-Origin", r.elsewhere)
		r.routes.ServeHTTP(w, req)
	}))
	t.Cleanup(shop.Close)
	cfg := gate.Config{
		Shop: shop.URL, Semaphore: "door", Secrets: []string{"a-secret-for-tests-only"}, Title: "Summer Festival",
		Open: []string{gatetest.Open}, Done: gatetest.Done, Now: r.server.Now, Log: slog.New(slog.DiscardHandler),
		Storefronts: []string{r.elsewhere},
	}
	for _, change := range changes {
		change(&cfg)
	}
	g, err := gate.New(cfg, r.server.Reservations())
	r.must(err)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.dropCookies.Load() {
			req.Header.Del("Cookie")
		}
		if r.unreachable.Load() {
			http.Error(w, "Bad Gateway", http.StatusBadGateway)
			return
		}
		if proxy := r.front.Load(); proxy != nil {
			(*proxy)(w, req, g)
			return
		}
		g.ServeHTTP(w, req)
	}))
	r.url = front.URL
	t.Cleanup(func() {
		r.Load("about:blank")
		front.CloseClientConnections()
		front.Close()
	})
	r.Command("Network.clearBrowserCookies", map[string]any{})
	return r
}

func (r *room) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// join loads a page of the shop, and returns the reference of the place.
func (r *room) join(uri string) string {
	r.Load(r.url + uri)
	r.Text("h1", "You are in the queue")
	return r.Text("#reference", `^\w{4}-`)
}

// pollNow saves the wait for the page's timer.
func (r *room) pollNow() { r.Eval(`document.dispatchEvent(new Event("resume"))`, nil) }

// startOutage makes the gate unreachable, and has the page and its frames poll until they say so.
func (r *room) startOutage() {
	r.t.Helper()
	r.unreachable.Store(true)
	r.Eval(`void (window.documents = [window, ...Array.from(frames)].map(frame => frame.document))`, nil)
	r.Eval(`window.waker = setInterval(() => documents.forEach(target => target.dispatchEvent(new Event("resume"))), 1000)`, nil)
	r.Await(`documents.every(target => target.querySelector("[data-state=outage]"))`)
	r.Eval(`clearInterval(waker)`, nil)
}

func (r *room) wantRoom(inside, waiting int) {
	r.t.Helper()
	door, err := r.server.Reservations().Semaphore(r.t.Context(), "door")
	r.must(err)
	if door.Inside != inside || door.Waiting != waiting {
		r.t.Fatalf("%d inside and %d waiting, want %d and %d", door.Inside, door.Waiting, inside, waiting)
	}
}

// enqueue adds waiters that never poll, and returns them in their order.
func (r *room) enqueue(count int) (waiters []*reservation.Reservation) {
	client := r.server.Reservations()
	for range count {
		waiter, err := client.Create(r.t.Context(), reservation.NewID(), reservation.Request{Semaphore: "door", Idle: time.Hour})
		r.must(err)
		waiters = append(waiters, waiter)
	}
	return waiters
}

// shows waits for a heading, and checks that the page fits a small phone.
func (r *room) shows(name, heading string) {
	r.t.Helper()
	r.Text("h1", heading)
	r.Look(320, 640, "light")
	r.Await("document.documentElement.scrollWidth <= 320")
	if os.Getenv("SCREENSHOTS") == "" {
		return
	}
	for device, size := range map[string][2]int{"phone": {375, 667}, "desktop": {1100, 667}} {
		for _, scheme := range []string{"light", "dark"} {
			r.Look(size[0], size[1], scheme)
			r.Shoot(fmt.Sprintf("gate-%s-%s-%s", name, device, scheme))
		}
	}
}

func TestPage(t *testing.T) {
	page := webdriver.Open(t, "about:blank")
	for _, scenario := range []struct {
		name string
		run  func(*room)
	}{
		{"no cookies", noCookies}, {"no scripts", noScripts}, {"late form", lateForm}, {"states", states}, {"languages", languages},
		{"notices", notices},
		{"four tabs and a reload", fourTabs}, {"frozen tab", frozenTab}, // last, because they leave the tab hidden
	} {
		t.Run(scenario.name, func(t *testing.T) {
			r := newRoom(t, page)
			scenario.run(r)
			if errors := r.Console("429", "403", "502"); len(errors) > 0 {
				t.Errorf("console: %q", errors)
			}
		})
	}
}

func fourTabs(r *room) {
	reference := r.join("/gig?seat=1#map")
	r.Eval(`["/a", "/b", "/c"].forEach(path => (window.tabs ??= []).push(open(path)))`, nil)
	r.Await(fmt.Sprintf(`tabs.every(tab => tab.document.getElementById("reference")?.textContent === %q)`, reference))
	r.Eval(`tabs[0].location.reload()`, nil)
	r.wantRoom(0, 1)
	if reached := r.shop.Requests(); len(reached) > 0 {
		r.t.Fatalf("reached the shop: %v", reached)
	}

	// Three of the tabs are hidden, and enter too.
	r.server.SetSemaphore("door", 5)
	r.Text("h1", "^Shop$")
	r.Await(`location.href.endsWith("/gig?seat=1#map")`)
	for _, uri := range []string{"/a", "/b", "/c"} {
		r.awaitRequest(uri)
	}
	r.wantRoom(1, 0)
}

func (r *room) awaitRequest(uri string) {
	r.t.Helper()
	matches := func(q gatetest.Request) bool { return q.URI == uri }
	r.eventually(uri+" in the shop", func() bool { return slices.ContainsFunc(r.shop.Requests(), matches) })
}

func (r *room) eventually(what string, done func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("not within a minute: %s", what)
		}
	}
}

func frozenTab(r *room) {
	reference := r.join("/")
	r.Ask("/refresh", map[string]any{}, nil)
	r.Text("#reference", reference)
	r.Command("Page.setWebLifecycleState", map[string]any{"state": "frozen"})
	r.enqueue(3)
	r.server.Advance(20 * time.Minute)
	r.Command("Page.setWebLifecycleState", map[string]any{"state": "active"})
	r.server.SetSemaphore("door", 1)
	r.Text("h1", "^Shop$")
	held, err := r.server.Reservations().Get(r.t.Context(), reference)
	r.must(err)
	if state := held.Status().State; state != reservation.Held {
		r.t.Fatalf("the original place is %s", state)
	}
}

func noCookies(r *room) {
	r.server.SetSemaphore("door", 1)
	r.dropCookies.Store(true)
	r.Load(r.url + "/gig")
	r.shows("cookies", "Cookies are needed")
	r.wantRoom(0, 0)
	r.dropCookies.Store(false)
	r.Click("#next")
	r.Text("h1", "^Shop$")
}

func noScripts(r *room) {
	r.Command("Emulation.setScriptExecutionDisabled", map[string]any{"value": true})
	defer r.Command("Emulation.setScriptExecutionDisabled", map[string]any{"value": false})
	r.Load(r.url + "/gig#map")
	r.wantRoom(0, 1)
	r.Shoot("gate-noscript")
	r.server.SetSemaphore("door", 5)
	r.awaitRequest("/gig")
	r.wantRoom(1, 0)
}

func lateForm(r *room) {
	r.server.SetSemaphore("door", 1)
	r.Load(r.url)
	r.Click("#add")
	r.Text("h1", "Checkout")
	r.server.SetSemaphore("door", 0)
	r.server.Advance(2 * time.Hour)
	r.Click("#pay")
	r.Text("#unsent", "an earlier attempt may have")
	r.Ask("/refresh", map[string]any{}, nil)
	r.shows("unsent", "You are in the queue")
	r.Text("#cause", "Your time in the shop ran out")
	r.Text("#advice", "A link to the shop appears here")

	r.server.SetSemaphore("door", 1)
	r.Text("h1", "It is your turn")
	r.awaitAnnouncement("#room", "It is your turn")
	r.Text("#unsent", "an earlier attempt may have")
	r.Click("#next")
	r.Text("h1", "Checkout")
	if orders := r.shop.Orders(); len(orders) > 0 {
		r.t.Fatalf("the form was replayed: %q", orders)
	}

	// An empty room does not pass a late form either, because it may repeat an order.
	r.server.Advance(2 * time.Hour)
	r.Click("#pay")
	r.shows("unsent-admitted", "It is your turn")
	r.wantOrders(0)
	r.Click("#next")
	r.Text("h1", "Checkout")
	r.Click("#pay")
	r.Text("h1", "Thank you")
	if orders := r.shop.Orders(); len(orders) != 1 {
		r.t.Fatalf("%d orders, want 1", len(orders))
	}

	r.server.Advance(5 * time.Minute)
	r.Ask("/refresh", map[string]any{}, nil)
	r.shows("done", "Your visit has ended")
	r.shopDown.Store(true)
	r.server.SetSemaphore("door", 2)
	r.Click("#next")
	r.shows("shopdown", "The shop is not responding")
}

// states goes through the states that a poll can bring, without a reload.
func states(r *room) {
	admin, ctx := r.server.Admin(), r.t.Context()
	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{Capacity: new(5000), Rate: "1/s", OpenAt: r.server.Now().Add(10 * time.Minute)}))
	crowd := r.enqueue(400)
	r.Load(r.url)
	r.shows("countdown", "has not started yet")
	r.Text("#countdown", `^00:0\d:\d\d$`)

	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenNow: true}))
	r.pollNow()
	r.Text("h1", "You are in the queue") // the countdown shows a position too
	r.Text("#position", `^[34]\d\d$`)
	r.server.Advance(80 * time.Second)
	for _, waiter := range crowd[:80] { // an unclaimed offer counts in the position
		r.must(waiter.End(ctx))
	}
	r.pollNow()
	r.Await(`document.getElementById("progress").value > 0.1`)
	r.Text("#estimate", `min$`)
	r.shows("waiting", "You are in the queue")
	reference := r.Text("#reference", ".")

	r.must(admin.PauseSemaphore(ctx, "door"))
	r.pollNow()
	r.shows("paused", "paused")

	r.startOutage()
	r.shows("outage", "temporarily unavailable")
	r.Text("#reference", reference)
	r.unreachable.Store(false)

	r.must(admin.CloseSemaphore(ctx, "door", "Sold out. <b>Returns</b> go on sale on Friday at 10:00."))
	r.pollNow()
	r.shows("closed", "closed")
	r.Text("#reason", "<b>Returns</b>")

	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{Capacity: new(0)}))
	r.must(admin.ResumeSemaphore(ctx, "door"))
	r.server.ExpireReservation(reference)
	r.pollNow()
	r.shows("lost", "no longer in the queue")
	r.Text("#cause", "asleep for too long")
	r.Click("#next")
	r.Text("h1", "You are in the queue")
	r.Text("#reference", "^(?!"+reference+").")
}

func languages(r *room) {
	defer r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": ""})
	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", reservation.Controls{Capacity: new(5000), Rate: "1/m"}))
	r.enqueue(30)
	for language, heading := range map[string]string{"de": "Warteschlange", "es": "cola", "fr": "file d’attente", "ko": "대기", "ja": "順番"} {
		r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": "test", "acceptLanguage": language})
		r.Load(r.url)
		r.shows(language, heading)
	}
}
