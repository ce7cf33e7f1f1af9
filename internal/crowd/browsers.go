package crowd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

const (
	gateHeader  = "Ticketing-Gate" // marks the gate's own responses
	gateRoutes  = "/.gate/"
	placeMarker = `id="place">` // precedes the JSON in the waiting page
	agentPrefix = "ticketing-drill buyer/"

	maxRedirects = 4
	maxCookies   = 16 // per browser
	reloadOneIn  = 16 // polls is a reload of the page, which asks for the shop's URL
)

// ErrNoGate means that a browser that was not admitted got a response that is not the gate's.
var ErrNoGate = errors.New("a browser that was not admitted got a response from the shop")

// Browsers is a Room that visits a gate as browsers do: with cookies, navigation headers, redirects and the waiting page's poll.
type Browsers struct {
	Pages []*url.URL // one protected page at each gate; requests rotate among them
	Enter bool       // an admitted browser loads the page from the shop
	Done  *url.URL   // what a Release requests, relative to the page; nil only if Options.Visit is 0

	client          *http.Client
	browsers        []browser
	sent            atomic.Uint64
	entered, failed atomic.Int64
	countdown       atomic.Bool
}

type browser struct {
	cookies  []string // NAME=VALUE
	admitted atomic.Bool
}

// NewBrowsers returns a browser for each buyer; set Pages before using them. The client must not follow redirects, and its timeout
// must exceed the gate's long poll.
func NewBrowsers(client *http.Client, buyers int) *Browsers {
	return &Browsers{client: client, browsers: make([]browser, buyers)}
}

// Probe fails with ErrNoGate unless a gate protects every page. It joins no queue.
func (b *Browsers) Probe(ctx context.Context) error {
	for _, page := range b.Pages {
		response, _, err := b.request(ctx, 0, http.MethodGet, page)
		if err != nil {
			return err
		}
		if response.Header.Get(gateHeader) == "" {
			return fmt.Errorf("%w: %s responds with status %d", ErrNoGate, page, response.StatusCode)
		}
		b.browsers[0].cookies = nil
	}
	return nil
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
		if _, _, err := b.request(ctx, q.Buyer, http.MethodGet, page.ResolveReference(b.Done)); err != nil {
			return Reply{Problem: err.Error()}, nil
		}
		return Reply{State: Gone}, nil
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
	target := page
	for range maxRedirects {
		response, body, err := b.request(ctx, buyer, http.MethodGet, target)
		if err != nil {
			return Reply{Problem: err.Error()}, nil
		}
		if response.Header.Get(gateHeader) == "" {
			return foreign(response.StatusCode)
		}
		if response.StatusCode != http.StatusFound {
			_, place, _ := bytes.Cut(body, []byte(placeMarker))
			return b.readPlace(response.StatusCode, place)
		}
		next, err := response.Location()
		if err != nil || next.Host != page.Host {
			return Reply{}, fmt.Errorf("%w: the gate redirects to %.200q", ErrRefused, response.Header.Get("Location"))
		}
		toItself := !strings.HasPrefix(target.Path, gateRoutes) && !strings.HasPrefix(next.Path, gateRoutes)
		if toItself {
			return admission, nil
		}
		target = next
	}
	return Reply{}, fmt.Errorf("%w: too many redirects", ErrRefused)
}

func (b *Browsers) poll(ctx context.Context, q Request, page *url.URL) (Reply, error) {
	route := &url.URL{Scheme: page.Scheme, Host: page.Host, Path: gateRoutes + "poll"}
	if q.Verb == LongPoll {
		route.RawQuery = "wait"
	}
	response, body, err := b.request(ctx, q.Buyer, http.MethodPost, route)
	if err != nil {
		return Reply{Problem: err.Error()}, nil
	}
	if response.Header.Get(gateHeader) == "" {
		return foreign(response.StatusCode)
	}
	return b.readPlace(response.StatusCode, body)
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

// readPlace interprets the JSON at the start of text.
func (b *Browsers) readPlace(status int, text []byte) (Reply, error) {
	var place struct {
		State, Ended, Reason string

		Long      bool
		ETA       float64 `json:"eta_seconds"`
		PollAfter float64 `json:"poll_after_seconds"`
	}
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&place); err != nil {
		return Reply{}, fmt.Errorf("%w: status %d without a place in the queue", ErrRefused, status)
	}
	pollAfter := seconds(place.PollAfter * (0.7 + 0.3*rand.Float64())) // the page's jitter
	if place.State == "countdown" {
		b.countdown.Store(true)
	}
	switch {
	case status == http.StatusForbidden:
		return Reply{}, fmt.Errorf("%w: a gate rejects the cookie; all gates need the same secret", ErrRefused)
	case place.State == "lost", place.Ended != "": // a reload joins again, and tells why
		return Reply{State: Gone, Ended: place.Ended}, nil
	case place.State == "admitted":
		return admission, nil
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
	response, _, err := b.request(ctx, buyer, http.MethodGet, page)
	switch {
	case err == nil && response.Header.Get(gateHeader) == "" && response.StatusCode < http.StatusBadRequest:
		b.entered.Add(1)
	case ctx.Err() == nil:
		b.failed.Add(1)
	}
}

// request sends a navigation (GET) or a script's fetch (POST) with the buyer's cookies, and stores those of the response.
func (b *Browsers) request(ctx context.Context, buyer int, method string, target *url.URL) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, target.String(), nil)
	if err != nil {
		return nil, nil, err
	}
	mode, destination, accept := "navigate", "document", "text/html,application/xhtml+xml,*/*;q=0.8"
	if method == http.MethodPost {
		mode, destination, accept = "cors", "empty", "*/*"
	}
	request.Header = http.Header{"User-Agent": {agentPrefix + strconv.Itoa(buyer)}, "Accept": {accept}, "Accept-Language": {"en"},
		"Sec-Fetch-Mode": {mode}, "Sec-Fetch-Dest": {destination}}
	tab := &b.browsers[buyer]
	if len(tab.cookies) > 0 {
		request.Header.Set("Cookie", strings.Join(tab.cookies, "; "))
	}
	response, body, err := send(b.client, request)
	if response != nil {
		tab.store(response.Cookies())
	}
	return response, body, err
}

func (b *browser) store(cookies []*http.Cookie) {
	for _, c := range cookies {
		prefix := c.Name + "="
		b.cookies = slices.DeleteFunc(b.cookies, func(old string) bool { return strings.HasPrefix(old, prefix) })
		if c.MaxAge >= 0 && len(b.cookies) < maxCookies {
			b.cookies = append(b.cookies, prefix+c.Value)
		}
	}
}
