// Package gate is a waiting room in front of an unmodified web shop. It serves as a reverse proxy, or answers the forward-auth
// requests of another proxy. Each browser's place is a reservation of one semaphore, named by a signed cookie, so any number of
// gates can serve one room. No request of an admitted buyer waits for the Ticketing server.
package gate

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// Defaults of Config.
const (
	DefaultVisit          = 30 * time.Minute
	DefaultMaxVisit       = time.Hour
	DefaultMaxConnections = 16384
)

// The gate's own routes.
const (
	ownPrefix   = "/.gate/"
	enterRoute  = ownPrefix + "enter"  // tests that the browser returns the cookie
	unsentRoute = ownPrefix + "unsent" // the waiting page after a refused form
	pollRoute   = ownPrefix + "poll"
	checkRoute  = ownPrefix + "check"  // forward-auth
	refuseRoute = ownPrefix + "refuse" // the response that belongs to a failed check, for nginx
)

// Mode selects whether a gate refuses anything.
type Mode int

// Modes of a gate. Only Enforce needs a server and a secret.
const (
	Enforce Mode = iota
	Observe      // forward everything, and log what Enforce would have refused
	Off          // forward everything
)

// Config describes a gate. A zero limit or duration selects its default.
type Config struct {
	Mode      Mode
	Shop      string // origin of the shop; if empty, the gate serves only its own routes
	Semaphore string
	Secrets   []string // the first signs cookies, and all verify them

	Open, Protect []string // patterns of paths; without Protect, the whole site is protected
	Preset        string   // adds to Open
	Done          string   // pattern of the path and query that end a visit

	Visit    time.Duration // the lease of a permit
	MaxVisit time.Duration // how long after admission a cookie admits

	Title    string
	Template string // html/template source that replaces the page, or redefines its blocks

	MaxConnections int
	Log            *slog.Logger
	Now            func() time.Time // nil selects time.Now

	callTimeout time.Duration
}

// Gate decides which requests reach the shop. It is an http.Handler, but only Serve applies all limits.
type Gate struct {
	cfg        Config
	paths      paths
	cookies    *signer
	pages      *pages
	shop       *shop // nil without Config.Shop
	room       *room
	observer   observer
	shopFaults throttledLog
	metrics    *metrics

	// Forwarded requests have no deadline. Separate allowances keep slow ones from taking every connection.
	openRequests     strangers
	admittedRequests allowance
}

// New checks cfg and returns a gate that queues buyers through client, which only Enforce needs. It sends no request.
func New(cfg Config, client *reservation.Client) (*Gate, error) {
	cfg.Visit = cmp.Or(cfg.Visit, DefaultVisit)
	cfg.MaxVisit = cmp.Or(cfg.MaxVisit, max(DefaultMaxVisit, cfg.Visit))
	cfg.MaxConnections = connectionLimit(cmp.Or(cfg.MaxConnections, DefaultMaxConnections))
	cfg.callTimeout = cmp.Or(cfg.callTimeout, defaultCallTimeout)
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Visit < time.Second {
		return nil, errors.New("--visit must be at least 1s")
	}
	if cfg.MaxVisit < cfg.Visit {
		return nil, fmt.Errorf("--max-visit %v is shorter than --visit %v", cfg.MaxVisit, cfg.Visit)
	}

	g := &Gate{cfg: cfg, metrics: newMetrics()}
	g.openRequests.limit = share(cfg.MaxConnections, 4)
	g.admittedRequests.limit = share(cfg.MaxConnections, 2)
	g.room = newRoom(&g.cfg, client, g.metrics)
	var pathsErr, cookiesErr, pagesErr, shopErr error
	g.paths, pathsErr = compilePaths(&cfg)
	g.cookies, cookiesErr = newSigner(&cfg)
	g.pages, pagesErr = newPages(cfg.Title, cfg.Template)
	if cfg.Shop != "" {
		g.shop, shopErr = newShop(cfg.Shop, g.shopFailed)
	}
	if err := errors.Join(shopErr, pathsErr, cookiesErr, pagesErr); err != nil {
		return nil, err
	}
	return g, nil
}

// verdict is the decision about a request for the shop. Its value is what a forward-auth check reports.
type verdict string

const (
	refuse      verdict = "refused"
	passOpen    verdict = "open"
	passPrivate verdict = "private"
)

// ServeHTTP implements http.Handler.
func (g *Gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := g.newRequest(w, r)
	switch {
	case !wellFormed(r.RequestURI, r.URL):
		q.reject(http.StatusBadRequest, "malformed request target")
	case strings.HasPrefix(r.URL.Path, ownPrefix):
		g.serveOwn(&q)
	case g.shop == nil:
		q.reject(http.StatusNotFound, "this gate only answers forward-auth requests, at "+checkRoute)
	default:
		g.serveShop(&q)
	}
}

func (g *Gate) serveShop(q *request) {
	verdict := g.decide(q)
	if verdict == refuse {
		g.refuse(q)
		return
	}
	body := newUpload(q.r)
	leave, ok := g.enter(q, body)
	if !ok {
		g.metrics.overloaded.Inc()
		q.tooMany("the gate has too many requests in progress")
		return
	}
	defer leave()
	g.shop.forward(q.w, q.r, body, verdict)
}

// enter takes a share of the allowance that applies to q.
func (g *Gate) enter(q *request, body *upload) (leave func(), ok bool) {
	if q.admitted || g.cfg.Mode != Enforce {
		return g.admittedRequests.release, g.admittedRequests.take()
	}
	return g.openRequests.enter(q.w, body)
}

// decide never waits for the server, and never joins the queue.
func (g *Gate) decide(q *request) verdict {
	if g.cfg.Mode == Off {
		g.metrics.open.Inc()
		return passOpen
	}
	if q.visitor.wasAdmitted() {
		if g.paths.isDone(q.url) && !q.isPrefetch() {
			g.room.visits.finish(q.visitor)
		}
		q.admitted, _ = g.room.visits.use(q.visitor)
	}
	switch {
	case g.paths.isOpen(q.url.Path) && g.paths.opensOverrides(q.r.Header):
		g.metrics.open.Inc()
		return passOpen
	case g.cfg.Mode == Observe:
		g.metrics.observed.Inc()
		g.observer.report(&g.cfg, q)
		return passOpen
	case q.admitted:
		g.metrics.admitted.Inc()
		return passPrivate
	case !q.mayBeCrawler():
		return refuse
	case g.room.admitCrawler():
		g.metrics.crawler.Inc()
		return passPrivate
	}
	return refuse
}

// refuse responds to a request for the shop that may not pass.
func (g *Gate) refuse(q *request) {
	switch q.kind() {
	case pageLoad:
		g.navigate(q, q.url, false)
	case formSubmission:
		g.metrics.unsent.Inc()
		back := q.referringPage()
		if g.paths.isDone(q.url) {
			back = q.url.RequestURI()
		}
		q.redirect(http.StatusSeeOther, via(unsentRoute, back))
	default:
		g.metrics.refused.Inc()
		q.tooMany("this site has a waiting room; open it in a browser to join the queue")
	}
}

// navigate takes a browser to the page at target, by way of the queue. unsent tells it first that its form was not sent.
func (g *Gate) navigate(q *request, target *url.URL, unsent bool) {
	g.metrics.navigation.Inc()
	view := view{Next: localURI(target.RequestURI()), Unsent: unsent}
	switch {
	case g.paths.isDone(target) && !q.admitted:
		view.Place, view.Next = place{State: stateDone}, "/"
	case q.cookie == noCookie:
		g.setCookie(q, newVisitor())
		q.redirect(http.StatusFound, via(enterRoute, q.url.RequestURI()))
		return
	case q.cookie == invalidCookie: // forged, or signed with a secret that has been replaced
		g.setCookie(q, newVisitor())
		view.Place = place{State: stateLost, Ended: causeUnknown}
	default:
		view.Place = g.locate(q, rejoin)
	}
	if view.Place.State == stateAdmitted && !unsent {
		q.redirect(http.StatusFound, view.Next)
		return
	}
	g.pages.write(q, http.StatusTooManyRequests, view)
}

// locate finds the browser's place, and records any change in its cookie.
func (g *Gate) locate(q *request, how inquiry) place {
	p, v := g.room.locate(q.r.Context(), q.visitor, how)
	if v != q.visitor {
		g.setCookie(q, v)
	}
	return p
}

func (g *Gate) setCookie(q *request, v visitor) {
	http.SetCookie(q.w, g.cookies.cookie(v, q.isHTTPS()))
}
