package gate

import (
	"crypto/sha256"
	"maps"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

const (
	guestsPerSecond = 5
	// A guest asks again for guestPatience behind a short queue, which evenly spaced grants make even well below the rate.
	guestPatience = 2 * time.Second
	// resultTimeout is how long a guest has to follow the shop's redirect after an order.
	resultTimeout = 30 * time.Second
)

// guests are the few requests that pass without a place, while they overtake nobody.
type guests struct {
	mu      sync.Mutex
	second  int64 // Unix time
	asked   int   // in that second
	results map[result]time.Time
}

// result is a page to which the shop has redirected a guest's unsafe request. Refusing it would suggest that the order has failed.
// It is not tied to the ticket, which many clients do not send while they follow a redirect.
type result struct {
	from netip.Prefix
	uri  [sha256.Size]byte
}

func resultOf(q *request, uri string) result {
	return result{q.clientNetwork(), sha256.Sum256([]byte(uri))}
}

// admitGuest reports whether q passes without a place.
func (r *room) admitGuest(q *request) bool {
	now := r.cfg.Now()
	if q.method == http.MethodGet && r.guests.takeResult(q, now) {
		return true
	}
	if r.queue.NeedsCodes() || !q.mayBeGuest() || !r.guests.takeTurn(now) {
		return false
	}
	share, ok := r.allowances.guests.enter(owner{})
	if !ok {
		return false
	}
	defer share.release()
	var patience time.Duration
	if q.watchSender() {
		patience = guestPatience
	}
	if !r.queue.AwaitQuiet(q.r.Context(), patience) {
		return false
	}
	if !q.isSafe() && q.method != http.MethodOptions {
		r.requestLog.warn(q, "passed as a guest, but a queue would refuse it; if it is a webhook or a payment's return, add it to --open")
	}
	if !q.hasTicket() {
		q.issueNew()
	}
	return true
}

// mayBeGuest excludes a page load that is certainly a browser's. It can follow redirects, and so gets its permit before its page.
// A HEAD never joins, so that a monitor with a cookie jar takes no place.
func (q *request) mayBeGuest() bool {
	browserPage := q.isNavigation() && q.method == http.MethodGet && !q.isFrame()
	placeless := !q.hasTicket() || q.method == http.MethodHead
	return placeless && !browserPage && !q.isUpgrade() && urlpath.IsClean(q.url.Path)
}

func (s *guests) takeTurn(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.second != now.Unix() {
		s.second, s.asked = now.Unix(), 0
	}
	s.asked++
	return s.asked <= guestsPerSecond
}

// expectResult lets one GET of uri pass. The rate of guests bounds the entries.
func (s *guests) expectResult(q *request, uri string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.results == nil {
		s.results = map[result]time.Time{}
	}
	s.results[resultOf(q, uri)] = now.Add(resultTimeout)
}

func (s *guests) takeResult(q *request, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.results) == 0 {
		return false
	}
	key := resultOf(q, q.url.RequestURI())
	until := s.results[key]
	delete(s.results, key)
	return now.Before(until)
}

func (s *guests) sweep(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.results, func(_ result, until time.Time) bool { return !now.Before(until) })
}
