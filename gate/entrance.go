package gate

import (
	"errors"
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/gate/internal/page"
	"github.com/ticketing-go/ticketing/gate/internal/paths"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// keeper decides who passes an entrance, and answers the routes that depend on a queue. It is a
// *room, a *passThrough or outside.
type keeper interface {
	http.Handler
	roomName() string

	decide(q *request) verdict
	refuse(q *request)

	answerPoll(q *request)
	answerPeek(q *request) prospect
	answerEcho(q *request, reply echo.Reply)
	showCodeForm(q *request)
	takeCode(q *request, code string)
	serveEnter(q *request)
	serveWait(q *request)
}

// entrance is what every keeper needs to respond and to forward. It has no queue.
type entrance struct {
	*common
	cfg         Config
	area        *paths.Area // nil unless it belongs to a room of a season
	paths       *paths.Rules
	cookies     *ticket.Signer
	pages       *page.Renderer
	proxies     trustedProxies
	storefronts []string
	endings     *queue.Endings
	metrics     *metrics
	faults      *pace.Log
	requestLog  requestLog
}

// newEntrance reports all bad flags at once.
func newEntrance(cfg Config, c *common, m *metrics, area *paths.Area) (*entrance, error) {
	e := &entrance{common: c, cfg: cfg, area: area, metrics: m}
	e.endings = queue.NewEndings(c.server)
	e.faults = pace.NewLog(cfg.Log, cfg.Now)
	var pathsErr, cookiesErr, pagesErr, proxiesErr, storefrontsErr error
	e.paths, pathsErr = paths.Compile(cfg.pathOptions(area))
	e.cookies, cookiesErr = cfg.newSigner(area != nil)
	e.pages, pagesErr = page.NewRenderer(cfg.Title, cfg.Template)
	e.proxies, proxiesErr = parseProxies(cfg.TrustedProxies)
	e.storefronts, storefrontsErr = parseStorefronts(cfg.Storefronts)
	return e, errors.Join(e.loadOptions().Check(), pathsErr, cookiesErr, pagesErr, proxiesErr, storefrontsErr)
}

// roomName is empty but in a room of a season.
func (e *entrance) roomName() string { return e.area.RoomName() }

func (e *entrance) serve(k keeper, q *request) {
	switch {
	case len(q.r.Header) > maxHeaderLines:
		q.reject(http.StatusRequestHeaderFieldsTooLarge, "too many headers")
	case !paths.WellFormed(q.r.RequestURI, q.url):
		q.reject(http.StatusBadRequest, "malformed request target")
	case q.isStorefrontPreflight() && !isForwardAuth(q.url.Path):
		q.allowPreflight()
	case strings.HasPrefix(q.url.Path, ownPrefix):
		serveOwn(k, q)
	case e.shop == nil:
		q.reject(http.StatusNotFound, "this gate only answers forward-auth requests, at "+checkRoute)
	case q.returns() > maxReturns:
		q.reportLoop(errLoop)
	case q.needsHTTPS():
		q.redirectToHTTPS()
	default:
		e.serveShop(k, q)
	}
}

func (e *entrance) serveShop(k keeper, q *request) {
	if q.mode == Enforce {
		q.dropTunnel()
	}
	verdict := k.decide(q)
	switch verdict {
	case refuse:
		k.refuse(q)
		return
	case answerHealth:
		q.writeHealthy()
		return
	}
	if !e.allowances.enter(q, verdict) {
		q.overloaded()
		return
	}
	defer q.leave()
	q.forward(verdict)
}
