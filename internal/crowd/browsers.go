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

	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	pollRoute   = "/.gate/poll"
	codeRoute   = "/.gate/code"
	textsRoute  = "/.gate/texts"
	agentPrefix = "ticketing-drill buyer/"

	reloadOneIn = 16 // polls is a reload of the page, which asks for the shop's URL

	// MaxAddresses is the size of 198.18.0.0/15, the range for benchmarks, from which browsers claim to come.
	MaxAddresses = 1 << 17
)

// ErrNoGate means that a browser that was not admitted got a response that is not the gate's.
var ErrNoGate = errors.New("a browser that was not admitted got a response from the shop")

// ErrCodes means that a gate needs codes and the browsers have none, or the reverse.
var ErrCodes = errors.New("the gate and the drill must both have --codes, or neither")

// ErrHiddenRoutes means that a proxy in front of a gate does not pass on the requests of the waiting page.
var ErrHiddenRoutes = errors.New("the front proxy must pass /.gate/ to the gate; in nginx, add 'location ^~ /.gate/' as in docs/GATE-DEPLOYMENT.md")

// Browsers is a Room that visits a gate as browsers do: with cookies, navigation headers, redirects and the waiting page's poll.
type Browsers struct {
	Pages []*url.URL // one protected page at each gate; requests rotate among them
	Enter bool       // an admitted browser loads the page from the shop
	Done  *url.URL   // what a Release requests, relative to the page; nil only if Options.Visit is 0

	Codes     []string // one for each buyer, in a room that needs them
	Addresses int      // how many client addresses the browsers share in X-Forwarded-For; 0 for MaxAddresses

	browsers        []browser
	sent            atomic.Uint64
	entered, failed atomic.Int64
	countdown       atomic.Bool
}

type browser struct {
	visitor.Browser
	admitted atomic.Bool
}

// NewBrowsers returns a browser for each buyer; set Pages before using them. The client's timeout must exceed
// the gate's long poll.
func NewBrowsers(client *http.Client, buyers int) *Browsers {
	browsers := make([]browser, buyers)
	for i := range browsers {
		browsers[i].Client = client
	}
	return &Browsers{browsers: browsers}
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
		if needsCode := response.Place().State == "code"; needsCode != (b.Codes != nil) {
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

// Ask implements Room.
func (b *Browsers) Ask(ctx context.Context, q Request) (reply Reply, err error) {
	page := b.Pages[b.sent.Add(1)%uint64(len(b.Pages))]
	reloads := q.Verb == Poll && rand.IntN(reloadOneIn) == 0
	switch {
	case q.Verb == Release:
		if _, err := b.load(ctx, q.Buyer, page.ResolveReference(b.Done)); err != nil {
			return Reply{Problem: err.Error()}, nil
		}
		return Reply{State: Gone}, nil
	case q.Verb == Join && b.Codes != nil:
		reply, err = b.sendCode(ctx, q.Buyer, page)
	case q.Verb == Join, reloads:
		reply, err = b.navigate(ctx, q.Buyer, page)
	default:
		reply, err = b.poll(ctx, q, page)
	}
	if reply.State == Held {
		b.admit(ctx, q.Buyer, page)
	}
	return reply, err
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
		return Reply{Problem: err.Error()}, nil
	}
	return b.readPlace(response)
}

func (b *Browsers) poll(ctx context.Context, q Request, page *url.URL) (Reply, error) {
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
			return Reply{Problem: err.Error()}, nil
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
		return Reply{Problem: err.Error()}, nil
	}
	return b.readPlace(response)
}

// foreign interprets a response that is not the gate's. An error status may be that of a proxy in front of it.
func foreign(status int) (Reply, error) {
	switch {
	case status >= http.StatusInternalServerError:
		return Reply{Problem: fmt.Sprintf("status %d, not from the gate", status)}, nil
	case status >= http.StatusBadRequest:
		return Reply{}, fmt.Errorf("%w: status %d, not from the gate", ErrRefused, status)
	}
	return Reply{}, ErrNoGate
}

// admission is the reply that admits. A gate does not tell how long a visit lasts, so it is taken to last until the Release.
var admission = Reply{State: Held, ExpiresIn: longestWait}

// readPlace interprets a waiting page, or the response to a poll.
func (b *Browsers) readPlace(response visitor.Response) (Reply, error) {
	if !response.FromGate() {
		return foreign(response.Status)
	}
	place := response.Place()
	if place.State == "" {
		return Reply{}, fmt.Errorf("%w: status %d without a place in the queue", ErrRefused, response.Status)
	}
	pollAfter := seconds(float64(place.PollAfter) * (0.7 + 0.3*rand.Float64())) // the page's jitter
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
	case place.State == "full":
		return Reply{PollAfter: pollAfter, Problem: "the gate reported a full queue, or an address at its --places-per-address"}, nil
	case place.State == "outage":
		return Reply{PollAfter: pollAfter, Problem: "the gate reported an outage"}, nil
	case place.State == "waiting", place.State == "paused", place.State == "countdown":
		return Reply{State: Waiting, ETA: seconds(place.ETA), PollAfter: pollAfter, Chain: place.Long}, nil
	}
	return Reply{}, fmt.Errorf("%w: the gate reports the state %.20q %.200q", ErrRefused, place.State, place.Reason)
}

func (b *Browsers) admit(ctx context.Context, buyer int, page *url.URL) {
	b.browsers[buyer].admitted.Store(true)
	if !b.Enter {
		return
	}
	response, err := b.load(ctx, buyer, page)
	switch {
	case err == nil && !response.FromGate() && response.Status < http.StatusBadRequest:
		b.entered.Add(1)
	case ctx.Err() == nil:
		b.failed.Add(1)
	}
}

// load sends one page load, which a gate never lets pass as a guest.
func (b *Browsers) load(ctx context.Context, buyer int, page *url.URL) (visitor.Response, error) {
	request, err := b.newRequest(ctx, buyer, http.MethodGet, page, "")
	if err != nil {
		return visitor.Response{}, err
	}
	return b.browsers[buyer].Send(request)
}

// newRequest returns a navigation (GET) or a script's fetch (POST).
func (b *Browsers) newRequest(ctx context.Context, buyer int, method string, target *url.URL, form string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form))
	if err != nil {
		return nil, err
	}
	mode, destination, accept := "navigate", "document", "text/html,application/xhtml+xml,*/*;q=0.8"
	if method == http.MethodPost {
		mode, destination, accept = "cors", "empty", "*/*"
	}
	request.Header = http.Header{"User-Agent": {agentPrefix + strconv.Itoa(buyer)}, "Accept": {accept}, "Accept-Language": {"en"},
		"Sec-Fetch-Mode": {mode}, "Sec-Fetch-Dest": {destination}, "X-Forwarded-For": {b.address(buyer).String()}}
	if form != "" {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return request, nil
}

// address returns the client address that a browser claims. A gate believes it only if every hop on the way is a trusted proxy.
func (b *Browsers) address(buyer int) netip.Addr {
	n := buyer % cmp.Or(b.Addresses, MaxAddresses)
	return netip.AddrFrom4([4]byte{198, 18 + byte(n>>16), byte(n >> 8), byte(n)})
}
