package crowd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	pollRoute   = "/.gate/poll"
	codeRoute   = "/.gate/code"
	textsRoute  = "/.gate/texts"
	agentPrefix = "ticketing-drill buyer/"

	// pollTimeout is how long the waiting page waits for the response to a poll.
	pollTimeout = 35 * time.Second

	// MaxAddresses is the size of 198.18.0.0/15, the range for benchmarks, from which browsers claim to come.
	MaxAddresses = 1 << 17
)

// ErrNoGate means that a browser that was not admitted got a response that is not the gate's.
var ErrNoGate = errors.New("a browser that was not admitted got a response from the shop")

// ErrCodes means that a gate needs codes and the browsers have none, or the reverse.
var ErrCodes = errors.New("the gate and the drill must both have --codes, or neither")

// ErrHiddenRoutes means that a proxy in front of a gate does not pass on the requests of the waiting page.
var ErrHiddenRoutes = errors.New("the front proxy must pass /.gate/ to the gate; in nginx, add 'location ^~ /.gate/' as in deploy/gate/shop/ticketing-server.conf")

// Browsers is a Room that visits a gate as browsers do: with cookies, navigation headers, redirects and the waiting page's poll.
type Browsers struct {
	Pages []*url.URL // one protected page at each gate; requests rotate among them
	Enter bool       // an admitted browser loads the page from the shop
	Done  *url.URL   // what a Release requests, relative to the page; nil only if Options.Visit is 0

	Codes     []string // one for each buyer, in a room that needs them
	Addresses int      // how many client addresses the browsers share in X-Forwarded-For; 0 for MaxAddresses

	Header http.Header // replaces headers of the same names in every request

	client          *http.Client
	kept            *keptConnections // nil if polls share the connections of client
	browsers        []browser
	sent            atomic.Uint64
	entered, failed atomic.Int64
	countdown       atomic.Bool
}

type browser struct {
	visitor.Browser
	onPage   bool             // it shows the waiting page, whose polls also join
	schedule visitor.Schedule // of that page
	admitted atomic.Bool
}

// NewBrowsers returns a browser for each buyer; set Pages before using them. The client's
// timeout must exceed the gate's long poll. Each first visit opens a connection of its own, and
// later requests share those of the client, unless KeepConnections is called.
func NewBrowsers(client *http.Client, buyers int) *Browsers {
	browsers := make([]browser, buyers)
	for i := range browsers {
		browsers[i].Client = client
	}
	return &Browsers{client: client, browsers: browsers}
}

// Probe fails with ErrNoGate unless a gate protects every page, or with ErrCodes or ErrHiddenRoutes. It joins no queue.
func (b *Browsers) Probe(ctx context.Context) error {
	for _, page := range b.Pages {
		response, err := b.load(ctx, 0, page)
		if err != nil {
			return err
		}
		if !response.FromGate() {
			return fmt.Errorf("%w: %s responds with status %d", ErrNoGate, page, response.Status)
		}
		if needsCode := decompressed(response).Place().State == "code"; needsCode != (b.Codes != nil) {
			return fmt.Errorf("%w: %s", ErrCodes, page)
		}
		b.browsers[0].Cookie = ""
		if err := b.probeRoutes(ctx, page); err != nil {
			return err
		}
	}
	return nil
}

// probeRoutes ignores a 5xx, which a correct proxy sends while a gate restarts.
func (b *Browsers) probeRoutes(ctx context.Context, page *url.URL) error {
	route := &url.URL{Scheme: page.Scheme, Host: page.Host, Path: textsRoute}
	response, err := b.load(ctx, 0, route)
	b.browsers[0].Cookie = ""
	if err != nil || response.FromGate() || response.Status >= http.StatusInternalServerError {
		return err
	}
	return fmt.Errorf("%s responds with status %d: %w", route, response.Status, ErrHiddenRoutes)
}

// FromAdmitted reports whether a request that has reached the shop comes from a browser that the gate had admitted.
func (b *Browsers) FromAdmitted(r *http.Request) bool {
	buyer, err := strconv.Atoi(strings.TrimPrefix(r.UserAgent(), agentPrefix))
	return err == nil && buyer >= 0 && buyer < len(b.browsers) && b.browsers[buyer].admitted.Load()
}

// Entered returns how many admitted browsers have loaded the shop's page, and how many have tried and failed.
func (b *Browsers) Entered() (loaded, failed int) { return int(b.entered.Load()), int(b.failed.Load()) }

// SawCountdown reports whether a browser came before the opening. Such browsers may be admitted in random order.
func (b *Browsers) SawCountdown() bool { return b.countdown.Load() }

// Ping requests a route that the gate of a page serves without its server, on a new connection.
func (b *Browsers) Ping(ctx context.Context, page *url.URL) error {
	request, err := b.newRequest(ctx, 0, http.MethodGet, &url.URL{Scheme: page.Scheme, Host: page.Host, Path: textsRoute}, "")
	if err != nil {
		return err
	}
	browser := visitor.Browser{Client: withOwnConnections(b.client)}
	defer browser.Client.CloseIdleConnections()
	response, err := browser.Send(request)
	if err == nil && !response.FromGate() {
		return fmt.Errorf("status %d, not from the gate", response.Status)
	}
	return err
}

// Ask implements Room.
func (b *Browsers) Ask(ctx context.Context, q Request) (Reply, error) {
	if b.kept != nil {
		return b.askOnOwnConnection(ctx, q)
	}
	return b.askAt(ctx, q, b.Pages[b.sent.Add(1)%uint64(len(b.Pages))])
}

func (b *Browsers) askAt(ctx context.Context, q Request, page *url.URL) (Reply, error) {
	browser := &b.browsers[q.Buyer]
	var reply Reply
	var err error
	switch {
	case q.Verb == Enter:
		return b.enter(ctx, q.Buyer, page), nil
	case q.Verb == Release:
		return b.leave(ctx, q.Buyer, page), nil
	case q.Verb == Join && !browser.onPage:
		reply, err = b.arrive(ctx, q.Buyer, page)
	case q.Verb == Reload:
		reply, err = b.navigate(ctx, q.Buyer, page)
	default:
		reply, err = b.poll(ctx, q, page)
	}
	if reply.State == Held {
		browser.admitted.Store(true)
		reply.Enter = b.Enter
	}
	return reply, err
}

// arrive makes a first visit.
func (b *Browsers) arrive(ctx context.Context, buyer int, page *url.URL) (Reply, error) {
	if b.kept == nil {
		browser := &b.browsers[buyer]
		browser.Client = withOwnConnections(b.client)
		defer func() {
			browser.Client.CloseIdleConnections()
			browser.Client = b.client
		}()
	}
	if b.Codes != nil {
		return b.sendCode(ctx, buyer, page)
	}
	return b.navigate(ctx, buyer, page)
}

// navigate loads the page, and follows the gate's redirects as far as the waiting page or the admission.
func (b *Browsers) navigate(ctx context.Context, buyer int, page *url.URL) (Reply, error) {
	request, err := b.newRequest(ctx, buyer, http.MethodGet, page, "")
	if err != nil {
		return Reply{}, err
	}
	response, admitted, err := b.browsers[buyer].Join(request)
	switch {
	case admitted:
		return admission, nil
	case errors.Is(err, visitor.ErrBadRedirect):
		return Reply{}, fmt.Errorf("%w: %w", ErrRefused, err)
	case err != nil:
		return b.browsers[buyer].unreachable(err.Error()), nil
	}
	if response.FromGate() {
		b.browsers[buyer].onPage = true
		b.browsers[buyer].schedule = visitor.Schedule{}
	}
	return b.readPlace(&b.browsers[buyer], response)
}

func (b *Browsers) poll(ctx context.Context, q Request, page *url.URL) (Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	route := &url.URL{Scheme: page.Scheme, Host: page.Host, Path: pollRoute}
	if q.Verb == LongPoll {
		route.RawQuery = "wait"
	}
	return b.post(ctx, q.Buyer, route, "")
}

// sendCode loads the form and sends the code as an app does. A form's redirects would take an admitted browser on to the shop.
func (b *Browsers) sendCode(ctx context.Context, buyer int, page *url.URL) (Reply, error) {
	if b.browsers[buyer].Cookie == "" {
		if _, err := b.load(ctx, buyer, page); err != nil {
			return b.browsers[buyer].unreachable(err.Error()), nil
		}
	}
	route := &url.URL{Scheme: page.Scheme, Host: page.Host, Path: codeRoute}
	return b.post(ctx, buyer, route, url.Values{"code": {b.Codes[buyer]}}.Encode())
}

func (b *Browsers) post(ctx context.Context, buyer int, route *url.URL, form string) (Reply, error) {
	request, err := b.newRequest(ctx, buyer, http.MethodPost, route, form)
	if err != nil {
		return Reply{}, err
	}
	response, err := b.browsers[buyer].Send(request)
	if err != nil {
		return b.browsers[buyer].unreachable(err.Error()), nil
	}
	return b.readPlace(&b.browsers[buyer], response)
}

// pauseAfter returns how long the waiting page waits after it has received a place.
func (b *browser) pauseAfter(place visitor.Place) time.Duration {
	return visitor.WithJitter(b.schedule.PauseAfter(place), rand.Float64())
}

// unreachable is the reply to a request that no gate has answered. A person whose page did not load
// tries again as patiently as the page would.
func (b *browser) unreachable(problem string) Reply {
	return Reply{Problem: problem, PollAfter: b.pauseAfter(visitor.Unreachable)}
}

// foreign interprets a response that is not the gate's. An error status may be that of a proxy in front of it.
func (b *browser) foreign(status int) (Reply, error) {
	switch {
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout:
		return b.unreachable(fmt.Sprintf("status %d, not from the gate", status)), nil
	case status >= http.StatusBadRequest:
		return Reply{}, fmt.Errorf("%w: status %d, not from the gate", ErrRefused, status)
	}
	return Reply{}, ErrNoGate
}

// admission is the reply that admits. A gate does not tell how long a visit lasts, so it is taken to last until the Release.
var admission = Reply{State: Held, ExpiresIn: longestWait}

// readPlace interprets a waiting page, or the response to a poll.
func (b *Browsers) readPlace(browser *browser, response visitor.Response) (Reply, error) {
	if !response.FromGate() {
		return browser.foreign(response.Status)
	}
	place := decompressed(response).Place()
	if place.State == "" {
		return Reply{}, fmt.Errorf("%w: status %d without a place in the queue", ErrRefused, response.Status)
	}
	pollAfter := browser.pauseAfter(place)
	if place.State == "countdown" {
		b.countdown.Store(true)
	}
	switch {
	case response.Status == http.StatusForbidden:
		return Reply{}, fmt.Errorf("%w: a gate rejects the cookie; all gates need the same secret", ErrRefused)
	case response.Status == http.StatusUnprocessableEntity:
		return Reply{}, fmt.Errorf("%w: a gate rejects a code; give the drill and all gates the same list", ErrRefused)
	case place.State == "code": // an operator has deleted its line
		return Reply{State: Gone, Ended: "removed"}, nil
	case place.State == "lost", place.Ended != "": // a reload joins again, and tells why
		return Reply{State: Gone, Ended: place.Ended}, nil
	case place.State == "admitted":
		return admission, nil
	case place.State == "full" && place.SharedAddress:
		return Reply{PollAfter: pollAfter, Deferred: true, Problem: "the gate reported an address at its --places-per-address"}, nil
	case place.State == "full":
		return Reply{PollAfter: pollAfter, Problem: "the gate reported a full queue"}, nil
	case place.State == "outage":
		return Reply{PollAfter: pollAfter, Problem: "the gate reported an outage"}, nil
	case place.State == "waiting", place.State == "paused", place.State == "countdown":
		opensIn := time.Duration(place.OpensIn) * time.Second
		return Reply{State: Waiting, ID: place.ID, OpensIn: opensIn, ETA: seconds(place.ETA), PollAfter: pollAfter, Chain: place.Long}, nil
	}
	return Reply{}, fmt.Errorf("%w: the gate reports the state %.20q %.200q", ErrRefused, place.State, place.Reason)
}

// enter loads the shop's page, once.
func (b *Browsers) enter(ctx context.Context, buyer int, page *url.URL) Reply {
	reply := Reply{State: Held}
	response, err := b.load(ctx, buyer, page)
	switch {
	case err != nil:
		reply.Problem = err.Error()
	case response.FromGate() || response.Status >= http.StatusBadRequest:
		reply.Problem = fmt.Sprintf("status %d for an admitted buyer", response.Status)
	}
	switch {
	case reply.Problem == "":
		b.entered.Add(1)
	case ctx.Err() == nil:
		b.failed.Add(1)
	}
	return reply
}

// leave requests the path that ends a visit. The shop need not have a page there.
func (b *Browsers) leave(ctx context.Context, buyer int, page *url.URL) Reply {
	response, err := b.load(ctx, buyer, page.ResolveReference(b.Done))
	switch {
	case err != nil:
		return Reply{Problem: err.Error()}
	case response.Status >= http.StatusInternalServerError, response.Refused():
		return Reply{State: Gone, Problem: fmt.Sprintf("status %d for an admitted buyer", response.Status)}
	}
	return Reply{State: Gone}
}

// load sends one page load, which a gate never lets pass as a guest.
func (b *Browsers) load(ctx context.Context, buyer int, page *url.URL) (visitor.Response, error) {
	request, err := b.newRequest(ctx, buyer, http.MethodGet, page, "")
	if err != nil {
		return visitor.Response{}, err
	}
	return b.browsers[buyer].Send(request)
}

// address returns the client address that a browser claims. A gate believes it only if every hop on the way is a trusted proxy.
func (b *Browsers) address(buyer int) netip.Addr {
	n := buyer % cmp.Or(b.Addresses, MaxAddresses)
	return netip.AddrFrom4([4]byte{198, 18 + byte(n>>16), byte(n >> 8), byte(n)})
}
