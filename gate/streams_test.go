package gate

import (
	"fmt"
	"net/http"
	"testing"
)

// liveSite protects only /tickets. Its shop never ends a response to /live or /tickets/live, and holds those to /slow and
// /tickets/slow back.
func liveSite(t *testing.T, connections int) (*site, *testGate) {
	s := newSite(t, 100)
	routes := http.NewServeMux()
	routes.Handle("/", s.shop)
	for _, prefix := range []string{"", "/tickets"} {
		routes.HandleFunc(prefix+"/live", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", eventStreamType)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		routes.HandleFunc(prefix+"/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	}
	s.shopURL = serve(t, routes)
	return s, s.gate(func(c *Config) { c.MaxConnections, c.Protect = connections, []string{"/tickets"} })
}

func (g *testGate) buyer() string {
	b := g.browser()
	want(g.site.t, b.Visit("/tickets"), 200)
	return "Cookie: " + b.Cookie + "\n"
}

func (g *testGate) awaitInUse(a *allowance, n int) {
	g.site.t.Helper()
	eventually(g.site.t, fmt.Sprint(n, " shares are in use"), func() bool { return a.inUse() == n })
}

// openTab returns the status of a request from an address of its own.
func (g *testGate) openTab(client int, line, headers string) int {
	tab := g.dial(fmt.Sprintf("GET %s HTTP/1.1\nHost: shop\nX-Forwarded-For: 203.0.113.%d\n%s\n", line, client, headers))
	response, err := http.ReadResponse(tab.in, nil)
	must(g.site.t, err)
	return response.StatusCode
}

func TestStreamsTakeNothingFromOtherRequests(t *testing.T) {
	const connections = 32
	for name, accept := range map[string]string{"announced": "Accept: text/event-stream\n", "unannounced": ""} {
		t.Run(name, func(t *testing.T) {
			s, g := liveSite(t, connections)
			buyers := []string{g.buyer(), g.buyer(), g.buyer(), g.buyer(), g.buyer()}
			tabs := 0
			for g.openTab(tabs, "/live", accept) == http.StatusOK {
				tabs++
			}
			equal(t, "tabs of the unprotected site", tabs, connections/4)
			for _, cookie := range buyers {
				for g.openTab(0, "/tickets/live", cookie+accept) == http.StatusOK {
					tabs++
				}
			}
			equal(t, "all tabs", tabs, connections/2)
			g.awaitInUse(&g.allowances.admitted, 0)
			g.awaitInUse(&g.allowances.open, 0)

			// These need more connections than the streams would have left.
			for i, payments := range []int{8, 4, 2, 1} {
				for range payments {
					g.dial("POST /tickets/slow HTTP/1.1\nHost: shop\nContent-Length: 0\n" + buyers[i] + "\n")
				}
				g.awaitInUse(&g.allowances.admitted, 16-payments)
			}
			g.dial("POST /slow HTTP/1.1\nHost: shop\nContent-Length: 0\n\n")
			g.awaitInUse(&g.allowances.open, 1)
			want(t, g.browser().Visit("/"), 200)
			equal(t, "a payment", g.dial("POST /order HTTP/1.1\nHost: shop\nContent-Length: 0\n"+buyers[4]+"\n").response().Status, 303)
			equal(t, "orders", len(s.shop.Orders()), 1)
		})
	}
}

func TestLongPollsCloseNoSite(t *testing.T) {
	const connections, tabs = 64, 16
	_, g := liveSite(t, connections)
	for tab := range tabs {
		g.dial(fmt.Sprintf("GET /slow HTTP/1.1\nHost: shop\nX-Forwarded-For: 203.0.113.%d\n\n", tab))
		eventually(t, "the poll is forwarded", func() bool { return g.allowances.open.inUse()+g.allowances.streams.inUse() == tab+1 })
	}
	want(t, g.browser().Visit("/"), 200)
	want(t, g.browser().Send("GET", "/echo", fetch), 200)
}

// A proxy that reused such a connection could lose a payment on it.
func TestAStreamsConnectionIsNotOfferedForReuse(t *testing.T) {
	s := newSite(t, 1)
	up := s.gate()
	s.shopURL = serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	for status, g := range map[int]*testGate{200: up, 502: s.gate()} {
		response, err := http.ReadResponse(g.dial("GET /static/live HTTP/1.1\nHost: shop\nAccept: text/event-stream\n\n").in, nil)
		must(t, err)
		equal(t, "status", response.StatusCode, status)
		equal(t, "the response announces the close", response.Close, true)
	}
}

// Java's HttpClient offers h2c with each request, and a gate that refuses nothing passes the offer on.
func TestAnOfferOfH2CIsNoStream(t *testing.T) {
	g := newSite(t, 1).gate(func(c *Config) { c.Mode = Off })
	client := g.dial("GET /echo HTTP/1.1\nHost: shop\nConnection: Upgrade\nUpgrade: h2c\n\n")
	response, err := http.ReadResponse(client.in, nil)
	must(t, err)
	equal(t, "status", response.StatusCode, http.StatusOK)
	equal(t, "the connection is closed", response.Close, false)
}
