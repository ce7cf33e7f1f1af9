package gate

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// request is one exchange. In a forward-auth check, method and url are those of the browser's request, and differ from r's.
type request struct {
	w       http.ResponseWriter
	r       *http.Request
	metrics *metrics

	method   string
	url      *url.URL
	cookie   cookieState
	visitor  visitor // zero unless the cookie is valid
	admitted bool    // the visit is known to be running
}

func (g *Gate) newRequest(w http.ResponseWriter, r *http.Request) request {
	q := request{w: w, r: r, metrics: g.metrics, method: r.Method, url: r.URL}
	if g.cfg.Mode == Enforce {
		q.visitor, q.cookie = g.cookies.read(r.Header["Cookie"])
	}
	return q
}

type requestKind int

const (
	background     requestKind = iota // assets, scripts, frames, prefetches and other programs
	pageLoad                          // a GET navigation: the only request for the shop that joins the queue
	formSubmission                    // any other navigation
)

func (q *request) kind() requestKind {
	switch {
	case !q.isNavigation(), q.isFrame(), q.isPrefetch(), q.method == http.MethodHead:
		return background
	case q.method != http.MethodGet:
		return formSubmission
	case q.hasBody():
		return background
	}
	return pageLoad
}

func (q *request) isNavigation() bool {
	if mode := q.r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	return strings.Contains(q.r.Header.Get("Accept"), "text/html")
}

func (q *request) isFrame() bool {
	switch q.r.Header.Get("Sec-Fetch-Dest") {
	case "iframe", "frame", "fencedframe", "embed", "object":
		return true
	}
	return false
}

func (q *request) isPrefetch() bool {
	return q.r.Header.Get("Sec-Purpose") != "" || q.r.Header.Get("Purpose") == "prefetch"
}

func (q *request) hasBody() bool { return q.r.ContentLength != 0 }

func (q *request) mayBeCrawler() bool {
	fromBrowser := q.cookie != noCookie || q.r.Header.Get("Sec-Fetch-Mode") != "" || q.isPrefetch() || q.isFrame()
	simpleGet := q.method == http.MethodGet && !q.hasBody() && q.r.Header.Get("Upgrade") == ""
	return simpleGet && !fromBrowser && isClean(q.url.Path)
}

func (q *request) isHTTPS() bool {
	if q.r.TLS != nil {
		return true
	}
	first, _, _ := strings.Cut(q.r.Header.Get("X-Forwarded-Proto"), ",")
	return strings.EqualFold(first, "https") && fromPrivatePeer(q.r)
}

// fromPrivatePeer reports whether the connection comes from an address where a front proxy may run.
func fromPrivatePeer(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	addr := peer.Addr().Unmap()
	return err == nil && (addr.IsLoopback() || addr.IsPrivate())
}

// referringPage returns the page of this site that sent a form, or the home page. The form's own URL may not take a GET.
func (q *request) referringPage() string {
	page, err := url.Parse(q.r.Referer())
	if err != nil || page.Host == "" {
		return "/"
	}
	if page.Host != q.r.Host && page.Host != q.r.Header.Get("X-Forwarded-Host") {
		return "/"
	}
	return page.RequestURI()
}

// via returns the URL of one of the gate's routes that leads on to uri.
func via(route, uri string) string { return route + "?to=" + url.QueryEscape(uri) }

// destination returns the page of this site that a URL made by via leads to.
func (q *request) destination() *url.URL {
	to, err := url.ParseRequestURI(localURI(q.url.Query().Get("to")))
	if err != nil {
		return &url.URL{Path: "/"}
	}
	return to
}
