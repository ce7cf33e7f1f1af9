package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// clients define send(method, url, body), which returns a function that aborts. Each outcome is appended to `results`.
var clients = map[string]string{
	"fetch": `function send(method, url, body) {
		const controller = new AbortController();
		fetch(url, {method, body, headers: {"X-App": "1"}, signal: controller.signal})
			.then(response => results.push(response.status), error => results.push(error.name === "AbortError" ? "abort" : "error"));
		return () => controller.abort();
	}`,
	"XMLHttpRequest": `function send(method, url, body) {
		const request = new XMLHttpRequest();
		const statuses = new Set();
		request.onreadystatechange = () => request.status && statuses.add(request.status);
		request.onload = () => results.push(...statuses);
		request.onerror = request.onabort = event => results.push(event.type);
		request.open(method, url);
		request.setRequestHeader("X-App", "1");
		request.send(body);
		return () => request.abort();
	}`,
}

const (
	dialog   = "#ticketing-gate"
	position = dialog + " > [data-part=position]"
)

// TestScript calls the shop from a storefront on another site, whose cookies the browser blocks.
func TestScript(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for client, source := range clients {
		for name, scenario := range map[string]func(*room){
			"an order":                    oneOrder,
			"a refusal after a redirect":  refusalAfterRedirect,
			"a double click":              doubleClick,
			"an abort":                    abortedOrder,
			"the shop's own 429":          shopsOwnRefusal,
			"a confirmation left open":    confirmationLeftOpen,
			"an order on the gate's site": orderOnOneOrigin,
		} {
			t.Run(client+"/"+name, func(t *testing.T) {
				r := newRoom(t, page)
				r.queued = true
				r.openStorefront(source)
				scenario(r)
			})
		}
		t.Run(client+"/an order in an empty room", func(t *testing.T) {
			r := newRoom(t, page)
			r.openStorefront(source)
			oneOrder(r)
		})
	}
	t.Run("fetch/a double click with Request objects", func(t *testing.T) {
		r := newRoom(t, page)
		r.queued = true
		r.openStorefront(strings.Replace(clients["fetch"], "fetch(", "((...args) => fetch(new Request(...args)))(", 1))
		doubleClick(r)
	})
}

// TestScriptRepeatsALargeKeepaliveRequest needs the refused request to leave the 64 KiB that browsers allow for all of them.
func TestScriptRepeatsALargeKeepaliveRequest(t *testing.T) {
	t.Parallel()
	r := newRoom(t, webdriver.Open(t, "about:blank"))
	r.queued = true
	r.openStorefront("")
	r.routes.HandleFunc("POST /beacon", func(http.ResponseWriter, *http.Request) {})
	r.endVisit()
	r.Eval(fmt.Sprintf(`void fetch(%q, {method: "POST", keepalive: true, body: "x".repeat(40000)})
		.then(response => results.push(response.status), error => results.push(error.name))`, r.url+"/beacon"), nil)
	r.awaitTurn(position)
	r.wantResults("200")
}

// openStorefront also adds /buy, which places an order without a redirect. The page starts no timer once timersRun is false.
func (r *room) openStorefront(client string) {
	r.routes.HandleFunc("POST /buy", func(_ http.ResponseWriter, req *http.Request) { r.placeOrder(req) })
	r.servePage("/store", `<script>
		localStorage.clear();
		var timersRun = true;
		setTimeout = (start => (...args) => timersRun ? start(...args) : 0)(setTimeout);
		</script><script src="`+r.url+`/.gate/gate.js"></script><h1>Store</h1><script>
		const results = [];
		function form(name) {
			const data = new FormData();
			data.set("name", name);
			return data;
		}`+client+`</script>`)
	r.Load(r.elsewhere + "/store")
}

// placeOrder records an order whose headers and body have arrived.
func (r *room) placeOrder(req *http.Request) {
	if req.Header.Get("X-App") != "1" {
		r.t.Errorf("the app's header is %q", req.Header.Get("X-App"))
	}
	order := req.Clone(req.Context())
	order.URL.Path = "/order"
	r.shop.ServeHTTP(httptest.NewRecorder(), order)
}

func (r *room) post(path, name string) {
	r.Eval(fmt.Sprintf(`void (window.abort = send("POST", %q, form(%q)))`, r.url+path, name), nil)
}

func (r *room) get(path string) { r.Eval(fmt.Sprintf(`void send("GET", %q)`, r.url+path), nil) }

// wantResults waits for as many outcomes as it is given, in any order, and clears them.
func (r *room) wantResults(sorted ...string) {
	r.t.Helper()
	r.Await(fmt.Sprint("results.length >= ", len(sorted)))
	var got string
	r.Eval(`results.splice(0).sort().join(" ")`, &got)
	if got != strings.Join(sorted, " ") {
		r.t.Fatalf("the storefront got %s, want %s", got, sorted)
	}
}

// wantOnly checks the orders after one more request, which a repeat would precede.
func (r *room) wantOnly(names string) {
	r.t.Helper()
	r.get("/")
	r.wantResults("200")
	if got := strings.Join(slices.Sorted(slices.Values(r.shop.Orders())), " "); got != names {
		r.t.Fatalf("orders: %q, want %q", got, names)
	}
}

func oneOrder(r *room) {
	r.endVisit()
	r.post("/buy", "first")
	r.get("/")
	if r.queued {
		r.Text(dialog+":modal", "You are in the queue")
		r.Shoot("gate-dialog")
	}
	r.awaitTurn(position)
	r.wantResults("200", "200")
	r.wantOnly("first")
	r.wantOnePermit()
	r.Await(fmt.Sprintf("!document.querySelector(%q)", dialog))
}

func orderOnOneOrigin(r *room) {
	r.enter("/store", "Store")
	oneOrder(r)
}

// refusalAfterRedirect ends the visit during an order, which then redirects to its own URL or to another. Only the GET
// is repeated.
func refusalAfterRedirect(r *room) {
	r.routes.HandleFunc("POST /last", func(w http.ResponseWriter, req *http.Request) {
		r.placeOrder(req)
		r.server.SetSemaphore("door", 0)
		r.server.Advance(2 * time.Hour)
		http.Redirect(w, req, req.PostFormValue("name"), http.StatusSeeOther)
	})
	for _, next := range []string{"/last", "/next"} {
		r.server.SetSemaphore("door", 1)
		r.post("/last", next)
		r.Text(dialog+":modal", "You are in the queue")
		r.server.SetSemaphore("door", 1)
		r.wantResults("200")
	}
	r.wantOnly("/last /next")
}

func doubleClick(r *room) {
	r.endVisit()
	for _, name := range []string{"twice", "twice", "other"} {
		r.post("/buy", name)
	}
	r.wantResults("429")
	r.awaitTurn(position)
	r.wantResults("200", "200")
	r.wantOnly("other twice")
}

func abortedOrder(r *room) {
	r.endVisit()
	r.post("/buy", "aborted")
	r.Text(dialog, "You are in the queue")
	r.Eval("void abort()", nil)
	r.wantResults("abort")
	r.post("/buy", "aborted")
	r.awaitTurn(position)
	r.wantResults("200")
	r.wantOnly("aborted")
}

// shopsOwnRefusal has the shop imitate the gate, as one that relays another gate's response would.
func shopsOwnRefusal(r *room) {
	r.routes.HandleFunc("POST /busy", func(w http.ResponseWriter, req *http.Request) {
		r.placeOrder(req)
		w.Header().Set("Access-Control-Expose-Headers", "*")
		w.Header().Set("Ticketing-Gate", "refused")
		w.Header().Set("Ticketing-Method", req.Method)
		w.WriteHeader(http.StatusTooManyRequests)
	})
	r.server.SetSemaphore("door", 1)
	r.post("/busy", "busy")
	r.wantResults("429")
	r.wantOnly("busy")
}

func confirmationLeftOpen(r *room) {
	r.server.SetSemaphore("door", 1)
	r.post("/order", "done")
	r.wantResults("200")
	r.awaitRelease()
	r.server.SetSemaphore("door", 0)
	r.server.Advance(5 * time.Minute)
	r.enqueue(3)
	r.get("/")
	r.Text(dialog+":not(:modal)", "Your previous visit is complete")
	r.wantRoom(0, 3)
	r.Click(dialog + " button")
	r.Text(dialog+":modal", "Your position 4")
	r.server.SetSemaphore("door", 5)
	r.wantResults("200")
	r.wantOnly("done")
}

func (r *room) awaitRelease() {
	r.eventually("a free permit", func() bool {
		door, err := r.server.Reservations().Semaphore(r.t.Context(), "door")
		return err == nil && door.Inside == 0
	})
}
