//go:build shops

package e2e

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// purchase is one buyer's way through a site, in an empty room or behind a queue.
type purchase struct {
	t       *testing.T
	queued  bool
	others  int          // buyers who came earlier
	reached atomic.Int64 // requests for the shop
}

func inBothRooms(t *testing.T, name string, buy func(*purchase)) {
	t.Run(name+"/empty", func(t *testing.T) { buy(&purchase{t: t}) })
	t.Run(name+"/queue", func(t *testing.T) { buy(&purchase{t: t, queued: true, others: 2}) })
}

// openSite puts gates in front of a shop. In a queue, one other buyer is inside and one waits.
func (p *purchase) openSite(f front, shop http.Handler, gateFlags ...string) *site {
	counted := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.reached.Add(1)
		shop.ServeHTTP(w, r)
	}))
	p.t.Cleanup(counted.Close)
	s := startSite(p.t, f, 1, counted.Listener.Addr().String(), gateFlags...)
	if !p.queued {
		s.control(`{"capacity": 10}`)
		return s
	}
	for range p.others {
		other := gatetest.Browser{T: p.t, URL: "http://" + s.front}
		other.Visit("/")
	}
	s.wantRoom(1, 1)
	p.reached.Store(0)
	return s
}

// awaitTurn checks that a queued buyer sees the position in the element, and then makes room.
func (p *purchase) awaitTurn(s *site, page *webdriver.Page, selector string) {
	if !p.queued {
		return
	}
	page.Text(selector, `\b2\b`)
	s.wantRoom(1, 2)
	if n := p.reached.Load(); n > 0 {
		p.t.Errorf("%d requests of a waiting buyer reached the shop", n)
	}
	s.control(`{"capacity": 10}`)
}

// forwardTo returns a proxy that keeps Host and X-Forwarded-Proto.
func forwardTo(address string) http.Handler {
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
}

// named returns the origin at which a browser reaches a loopback address by a host name.
func named(scheme, host, address string) string {
	_, port, _ := net.SplitHostPort(address)
	return scheme + "://" + net.JoinHostPort(host, port)
}
