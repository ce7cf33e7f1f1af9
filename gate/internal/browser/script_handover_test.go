package browser

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
)

// TestScriptHandover takes an admitted buyer from a storefront on another site to the shop's own pages, while others wait.
func TestScriptHandover(t *testing.T) {
	t.Parallel()
	page := webdriver.OpenChromium(t, "about:blank")
	const checkout = "/checkout?cart=a%20b&step=2#pay"
	click := func(r *room) { r.Click("#link") }
	for name, way := range map[string]struct {
		head  string
		leave func(*room)
	}{
		"a link":            {"", click},
		"without a Referer": {`<meta name="referrer" content="no-referrer">`, click},
		"location":          {"", func(r *room) { r.Eval("void (location.href = link.href)", nil) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.admitOnStorefront(way.head, checkout)
			way.leave(r)
			r.Text("h1", "Checkout")
			r.Await(fmt.Sprintf("location.href === %q", r.url+checkout))
			r.wantRoom(1, 3)
			r.Ask("/back", map[string]any{}, nil)
			r.Text("h1", "Store")
		})
	}
	for name, scenario := range map[string]func(*room){
		"a new tab": handoverInNewTab, "a download": handoverToDownload, "a canceled click": canceledClick,
		"a policy against forms": policyAgainstForms, "a policy and a new tab": policyInNewTab,
	} {
		t.Run(name, func(t *testing.T) { scenario(newRoom(t, page)) })
	}
}

// admitOnStorefront leaves three others waiting. From then on, no URL or Referer may have the ticket.
func (r *room) admitOnStorefront(head, link string) {
	r.server.SetSemaphore("door", 1)
	r.openStorefront(clients["fetch"] + `</script>` + head + `<a id="link" href="` + r.url + link + `">Checkout</a><script>`)
	r.get("/")
	r.wantResults("200")
	r.enqueue(3)
	var ticket string
	r.Eval("Object.values(localStorage)[0]", &ticket)
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		if logged := req.RequestURI + " " + req.Referer(); strings.Contains(logged, ticket[:10]) {
			r.t.Errorf("a log would have the ticket: %s", logged)
		}
		gate.ServeHTTP(w, req)
	})
}

func handoverInNewTab(r *room) {
	r.admitOnStorefront(`<base target="_blank">`, "/gig")
	r.Click("#link")
	r.awaitRequest("/gig")
	r.Text("h1", "Store")
	r.wantRoom(1, 3)
	r.Command("Page.bringToFront", map[string]any{})
}

func handoverToDownload(r *room) {
	r.Command("Browser.setDownloadBehavior", map[string]any{"behavior": "deny"})
	r.routes.HandleFunc("/ticket.pdf", func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Disposition", "attachment")
		r.shop.ServeHTTP(w, req)
	})
	r.admitOnStorefront("", "/ticket.pdf")
	r.Click("#link")
	r.awaitRequest("/ticket.pdf")
	r.wantOnly("")
}

func canceledClick(r *room) {
	r.admitOnStorefront(`<script>addEventListener("click", event => event.preventDefault())</script>`, "/checkout")
	r.Click("#link")
	r.wantOnly("")
	for _, request := range r.shop.Requests() {
		if request.URI == "/checkout" {
			r.t.Error("the script followed the link")
		}
	}
}

const noForms = `<script>
	document.head.insertAdjacentHTML("beforeend", "<meta http-equiv=Content-Security-Policy content=\"form-action 'self'\">")</script>`

func policyInNewTab(r *room) {
	r.admitOnStorefront(noForms+`<base target="_blank">`, "/static/terms")
	r.Click("#link")
	r.awaitRequest("/static/terms")
	r.Command("Page.bringToFront", map[string]any{})
}

// policyAgainstForms expects the link to work as it would without the script.
func policyAgainstForms(r *room) {
	r.admitOnStorefront(noForms, "/checkout")
	r.Click("#link")
	r.Text("#position", "4")
}

// TestManualsExamples runs the printed scripts on a storefront on another site, behind a queue.
func TestManualsExamples(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	manual, err := os.ReadFile("../../../docs/STOREFRONTS.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("(?s)```js\n(.*?)```").FindAllStringSubmatch(string(manual), -1)
	if len(examples) != 3 {
		t.Fatalf("%d examples, want 3", len(examples))
	}
	run := func(r *room, example []string) {
		script := strings.ReplaceAll(example[1], "https://api.example.com", r.url)
		r.Eval("void (async show => {"+script+"})(text => results.push(text))", nil)
	}
	for i, name := range []string{"events", "seats"} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.serve("/events", "text/plain", "events")
			r.serve("/seats", "text/event-stream", "retry: 600000\ndata: seats\n\n", "Access-Control-Allow-Credentials", "true")
			r.queued = true
			r.openStorefront("")
			r.endVisit()
			run(r, examples[i])
			r.awaitTurn(position)
			r.wantResults(name)
			r.wantOnePermit()
		})
	}
	t.Run("checkout", func(t *testing.T) {
		r := newRoom(t, page)
		r.admitOnStorefront("", "/")
		run(r, examples[2])
		r.Text("h1", "Checkout")
		r.wantRoom(1, 3)
	})
}
