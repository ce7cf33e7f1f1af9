package gate

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// request is one exchange. In a forward-auth check, method and url are those of the client's request, and differ from r's.
//
// Only a room admits. Under any other keeper, room is nil, no ticket is read, staff and admitted
// stay false, and the verdict is passOpen. Code that all keepers share relies on this: it may use
// room and visitor once the request is admitted, and must not use room otherwise.
type request struct {
	entrance *entrance
	room     *room // nil unless its keeper is a room
	mode     Mode  // of its keeper
	w        http.ResponseWriter
	r        *http.Request

	method         string
	url            *url.URL
	forwarded      bool // it is a forward-auth check
	fromStorefront bool
	upload         *upload // see body

	jar       ticket.Jar
	source    ticketSource
	presented ticket.Visitor // zero without a ticket
	visitor   ticket.Visitor // as the gate knows it now
	issued    bool           // the response carries visitor's ticket

	staff    bool        // it has a valid staff code
	admitted bool        // the visit is known to be running
	place    queue.Place // set once the request has joined or polled
	share    share       // of an allowance, while it is forwarded
	pattern  int         // the open pattern that matches, if any
}

func (e *entrance) newRequest(w http.ResponseWriter, r *http.Request, mode Mode) *request {
	q := &request{entrance: e, mode: mode, w: w, r: r, method: r.Method, url: r.URL}
	q.fromStorefront = slices.Contains(e.storefronts, r.Header.Get("Origin"))
	return q
}

// requestKind selects the form in which a client is told to wait.
type requestKind int

const (
	background     requestKind = iota // assets, scripts, prefetches and other programs
	pageLoad                          // a GET that asks for a page
	formSubmission                    // any other request that asks for a page
)

func (q *request) kind() requestKind {
	switch {
	case !q.wantsPage(), q.isPrefetch(), q.method == http.MethodHead, q.method == http.MethodOptions:
		return background
	case q.method != http.MethodGet:
		return formSubmission
	case q.hasBody():
		return background
	}
	return pageLoad
}

// isForm includes the forms that htmx sends in the browser's place, which ask for no page.
func (q *request) isForm() bool {
	return q.kind() == formSubmission || (!q.isSafe() && q.r.Header.Get("Hx-Boosted") != "")
}

func (q *request) isNavigation() bool { return q.r.Header.Get("Sec-Fetch-Mode") == "navigate" }

// wantsPage includes the requests of old browsers, service workers and Turbo. A script on another origin cannot show the page.
func (q *request) wantsPage() bool {
	if q.isNavigation() {
		return true
	}
	return strings.Contains(q.r.Header.Get("Accept"), "text/html") && !q.fromOtherOrigin()
}

// fromOtherOrigin recognizes a storefront's script also over plain HTTP, where browsers send no Sec-Fetch-Site.
func (q *request) fromOtherOrigin() bool {
	site := q.r.Header.Get("Sec-Fetch-Site")
	return site == "cross-site" || site == "same-site" || (q.fromStorefront && q.r.Header.Get(ticketHeader) != "")
}

func (q *request) isFrame() bool {
	switch q.r.Header.Get("Sec-Fetch-Dest") {
	case "iframe", "frame", "fencedframe", "embed", "object":
		return true
	}
	return false
}

func (q *request) isPrefetch() bool {
	header := q.r.Header
	return header.Get("Sec-Purpose") != "" || header.Get("X-Sec-Purpose") != "" || header.Get("Purpose") == "prefetch"
}

func (q *request) isSafe() bool { return q.method == http.MethodGet || q.method == http.MethodHead }

func (q *request) hasBody() bool { return q.r.ContentLength != 0 }

// isUpgrade recognizes a WebSocket in a forward-auth check too, which has no Upgrade header.
func (q *request) isUpgrade() bool {
	return q.r.Header.Get("Upgrade") != "" || q.r.Header.Get("Sec-Websocket-Key") != ""
}

// isTunnel reports an upgrade to anything but a WebSocket. With h2c, for one, the connection would go on to serve any path.
func (q *request) isTunnel() bool {
	return slices.ContainsFunc(q.r.Header["Upgrade"], func(protocol string) bool {
		return protocol != "" && !strings.EqualFold(protocol, "websocket")
	})
}

// dropTunnel turns an upgrade to anything but a WebSocket into an ordinary request.
func (q *request) dropTunnel() {
	if q.isTunnel() {
		q.r.Header.Del("Upgrade")
		q.r.Header.Del("Http2-Settings")
	}
}

// isRobotsFile excludes a query, by which some shops route.
func (q *request) isRobotsFile() bool {
	return q.url.Path == "/robots.txt" && q.url.RawQuery == "" && q.isSafe() && !q.hasBody()
}

// balancers are the agents of health checks. A client that imitates one gains only the gate's own "ok".
var balancers = []string{
	"ELB-HealthChecker/", "Amazon-Route53-Health-Check-Service", "GoogleHC/", "kube-probe/", "Envoy/HC", "Consul Health Check",
	"Edge Health Probe", "Load Balancer Agent", "Azure Traffic Manager Endpoint Monitor", "Cloudflare-Traffic-Manager/",
}

func (q *request) isHealthCheck() bool {
	if !q.isSafe() && q.method != http.MethodOptions {
		return false
	}
	agent := q.r.UserAgent()
	isHAProxy := agent == "" && q.r.Host == ""
	return isHAProxy || slices.ContainsFunc(balancers, func(name string) bool { return strings.Contains(agent, name) })
}

func (q *request) isHTTPS() bool {
	if q.r.TLS != nil {
		return true
	}
	first, _, _ := strings.Cut(q.r.Header.Get("X-Forwarded-Proto"), ",")
	return strings.EqualFold(first, "https") && q.fromTrustedProxy()
}

// hostname returns the name by which the client knows the site.
func (q *request) hostname() string {
	host := q.r.Host
	if forwarded := q.r.Header.Get("X-Forwarded-Host"); forwarded != "" && q.fromTrustedProxy() {
		host, _, _ = strings.Cut(forwarded, ",")
	}
	return strings.ToLower((&url.URL{Host: host}).Hostname())
}

// referringPage returns the page of this site that sent a form, or the home page. The form's own URL may not take a GET.
// A room with an area returns only its own pages, because a route's to= names the room.
func (q *request) referringPage() string {
	area := q.entrance.area
	page, err := url.Parse(q.r.Referer())
	if err != nil || page.Host == "" || !area.Covers(page.Path) {
		return area.HomePage()
	}
	if page.Host != q.r.Host && page.Host != q.r.Header.Get("X-Forwarded-Host") {
		return area.HomePage()
	}
	return page.RequestURI()
}
