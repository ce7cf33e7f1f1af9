package browser

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

const (
	policyHeader = "Content-Security-Policy"
	selfOnly     = "default-src 'self'"
	isStyled     = `getComputedStyle(document.querySelector("main")).borderRadius === "16px"`
)

// policyProxy adds a Content-Security-Policy to every response, and counts the requests.
type policyProxy struct {
	policy   string
	replaces bool // it removes the gate's own policy
	oldGate  bool // it sends requests for scripts to a gate that has none

	scripts, loads atomic.Int32
}

func (p *policyProxy) serve(w http.ResponseWriter, req *http.Request, gate http.Handler) {
	if req.URL.Path == "/gig" {
		p.loads.Add(1)
	}
	if strings.HasPrefix(req.URL.Path, "/.gate/page/") {
		p.scripts.Add(1)
		if p.oldGate {
			req.URL.Path, req.RequestURI = "/.gate/unknown", "/.gate/unknown"
		}
	}
	gate.ServeHTTP(policyWriter{w, p}, req)
}

type policyWriter struct {
	http.ResponseWriter
	proxy *policyProxy
}

func (w policyWriter) WriteHeader(status int) {
	if w.proxy.replaces {
		w.Header().Del(policyHeader)
	}
	w.Header().Add(policyHeader, w.proxy.policy)
	w.ResponseWriter.WriteHeader(status)
}

func (w policyWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func withCodes(t *testing.T) func(*gate.Config) {
	list := codeList(t)
	return func(c *gate.Config) { c.Codes = list }
}

// leaveFor is join from a page that may reload itself. Such a reload cancels a navigation that has not committed.
func (r *room) leaveFor(uri string) {
	const tries = 5
	path, _, _ := strings.Cut(uri, "#")
	for range tries {
		r.join(uri)
		if strings.HasPrefix(r.URL(), r.url+path) {
			return
		}
	}
	r.t.Fatalf("the browser did not reach %s", uri)
}

func TestPageUnderAPolicy(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for name, c := range map[string]struct {
		proxy         *policyProxy
		scripts       int32 // requests for the script in two loads of the page; -1 for any number
		styled, polls bool
	}{
		"none, with an old gate":  {&policyProxy{oldGate: true}, 0, true, true},
		"added":                   {&policyProxy{policy: selfOnly}, 1, true, true},
		"substituted":             {&policyProxy{policy: selfOnly + "; require-trusted-types-for 'script'", replaces: true}, 1, true, true},
		"no inline styles":        {&policyProxy{policy: "style-src 'self'"}, 0, true, true},
		"no connections":          {&policyProxy{policy: "default-src 'none'; script-src 'self'"}, 1, true, false},
		"only a nonce":            {&policyProxy{policy: "script-src 'nonce-abc' 'strict-dynamic'"}, 0, true, false},
		"nothing":                 {&policyProxy{policy: "default-src 'none'"}, 0, false, false},
		"added, with an old gate": {&policyProxy{policy: selfOnly, oldGate: true}, -1, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page)
			r.Command("Network.clearBrowserCache", map[string]any{})
			r.setFront(c.proxy.serve)
			reference := r.join("/other")
			r.leaveFor("/gig#map")
			r.Await(fmt.Sprint("(", isStyled, ") === ", c.styled))
			r.Shoot("gate-policy-" + name)
			if c.polls {
				r.Await(`!document.querySelector("meta[http-equiv=refresh]")`)
				r.must(r.server.Admin().PauseSemaphore(t.Context(), "door"))
				r.pollNow()
				r.Text("h1", "paused")
				r.must(r.server.Admin().ResumeSemaphore(t.Context(), "door"))
				if loads := c.proxy.loads.Load(); loads != 1 {
					t.Errorf("the page was loaded %d times", loads)
				}
			}
			r.Text("#reference", reference)
			r.server.SetSemaphore("door", 1)
			r.Text("h1", "^Shop$")
			r.Await(`location.pathname === "/gig"`)
			r.wantRoom(1, 0)
			if scripts := c.proxy.scripts.Load(); c.scripts >= 0 && scripts != c.scripts {
				t.Errorf("%d requests for the script, want %d", scripts, c.scripts)
			}
		})
	}
}

func TestFormAndTemplatesUnderAPolicy(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	t.Run("a link", func(t *testing.T) {
		r := newRoom(t, page, withCodes(t))
		r.setFront((&policyProxy{policy: selfOnly}).serve)
		r.Load(r.url + invitation)
		r.Await(isStyled + ` && getComputedStyle(document.querySelector("form")).display === "grid"`)
		followLink(r)
	})
	t.Run("no scripts", func(t *testing.T) {
		r := newRoom(t, page, withCodes(t))
		r.setFront((&policyProxy{policy: "default-src 'none'; form-action 'self'"}).serve)
		r.server.SetSemaphore("door", 1)
		r.Load(r.url + "/gig")
		r.Await(`!document.querySelector("meta[http-equiv=refresh]")`)
		r.typeCode(invitedCode)
		r.Text("h1", "^Shop$")
	})
	for _, policy := range []string{"", selfOnly} {
		t.Run("a template under "+policy, func(t *testing.T) {
			r := newRoom(t, page, withCodes(t), func(c *gate.Config) {
				c.Template = `{{define "head"}}<style>h1 { order: 1 }</style><link rel="stylesheet" href="/static/own.css">
					<script src="/static/own.js"></script>{{end}}`
			})
			r.serve("/static/own.css", "text/css", "main { border-radius: 3px }")
			r.serve("/static/own.js", "text/javascript", "window.seen = location.hash")
			r.setFront((&policyProxy{policy: policy}).serve)
			r.Load(r.url + invitation)
			r.Await(`seen === "" && getComputedStyle(heading).order === "1" && getComputedStyle(room).borderRadius === "3px"`)
			r.Click("#submit")
			r.Text("h1", "You are in the queue")
			r.server.SetSemaphore("door", 1)
			r.Text("h1", "^Shop$")
		})
	}
}

// requireLogin puts basic authentication in front of a handler, and returns the site's URL with the password.
func (r *room) requireLogin(next frontProxy) string {
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		if _, password, _ := req.BasicAuth(); password != "rehearsal" {
			w.Header().Set("WWW-Authenticate", `Basic realm="shop"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next(w, req, gate)
	})
	return strings.Replace(r.url, "//", "//tester:rehearsal@", 1)
}

func TestLinkWithAPassword(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for _, policy := range []string{"", selfOnly} {
		t.Run("a code and a wait under "+policy, func(t *testing.T) {
			r := newRoom(t, page, withCodes(t))
			site := r.requireLogin((&policyProxy{policy: policy}).serve)
			r.Load(site + invitation)
			r.Await(isStyled + ` && location.hash === ""`)
			r.Click("#submit")
			r.Text("h1", "You are in the queue")
			r.Load(site + "/gig")
			r.must(r.server.Admin().PauseSemaphore(t.Context(), "door"))
			r.pollNow()
			r.Text("h1", "paused")
			r.must(r.server.Admin().ResumeSemaphore(t.Context(), "door"))
			r.server.SetSemaphore("door", 1)
			r.Text("h1", "^Shop$")
		})
	}
	t.Run("the end of a presale", func(t *testing.T) {
		r := newRoom(t, page, withCodes(t))
		r.Load(r.requireLogin((&policyProxy{}).serve) + invitation)
		r.must(r.server.Admin().CloseSemaphore(t.Context(), "door", "The presale is sold out."))
		r.pollNow()
		r.Text("#reason", "The presale is sold out")
		r.requireLogin(r.generalSale())
		r.pollNow()
		r.Text("h1", "has not started")
	})
	t.Run("gate.js", func(t *testing.T) {
		r := newRoom(t, page)
		r.routes.HandleFunc("POST /buy", func(_ http.ResponseWriter, req *http.Request) { r.placeOrder(req) })
		r.servePage("/static/app", `<script src="/.gate/gate.js"></script><script>const results = [];`+clients["XMLHttpRequest"]+`</script>`)
		r.Load(r.requireLogin((&policyProxy{}).serve) + "/static/app")
		r.Eval(`void send("POST", "/buy", new URLSearchParams({name: "once"}))`, nil)
		r.Text(dialog, "You are in the queue")
		r.server.SetSemaphore("door", 1)
		r.wantResults("200")
		r.wantOnly("once")
	})
}
