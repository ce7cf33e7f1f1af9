package gate

import (
	"fmt"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// winners lets four goroutines try each of the numbered attempts, and counts the successes.
func winners(attempts int, try func(attempt int) bool) int {
	var won atomic.Int64
	var callers sync.WaitGroup
	start := make(chan struct{})
	for range 4 {
		callers.Go(func() { // ends after its attempts
			<-start
			for attempt := range attempts {
				if try(attempt) {
					won.Add(1)
				}
			}
		})
	}
	close(start)
	callers.Wait()
	return int(won.Load())
}

func TestConcurrentGuestsShareTheTurnsOfASecond(t *testing.T) {
	var s guests
	for second := range int64(200) {
		now := time.Unix(1+second, 0)
		equal(t, "guests", winners(100, func(int) bool { return s.takeTurn(now) }), guestsPerSecond)
	}
}

func TestAResultIsShownOnceToItsOwnNetworkAndInTime(t *testing.T) {
	requestFrom := func(address, uri string) *request {
		r := httptest.NewRequest("GET", uri, nil)
		r.RemoteAddr = address
		return &request{entrance: &entrance{}, r: r, url: r.URL}
	}
	var s guests
	now := time.Unix(1, 0)
	results := make([]*request, 5000)
	for i := range results {
		uri := fmt.Sprint("/thanks?order=", i)
		results[i] = requestFrom("192.0.2.1:1", uri)
		s.expectResult(results[i], uri, now)
	}
	equal(t, "shown to another address", s.takeResult(requestFrom("192.0.2.2:1", "/thanks?order=0"), now), false)
	equal(t, "shown too late", s.takeResult(results[1], now.Add(resultTimeout)), false)
	equal(t, "shown", winners(len(results), func(i int) bool { return s.takeResult(results[i], now) }), len(results)-1)
}

func TestConcurrentRequestsDoNotOverdrawAnAllowance(t *testing.T) {
	for name, c := range map[string]struct {
		owner       owner
		limit, want int
	}{
		"anyone":                   {owner{}, 10_000, 10_000},
		"a pattern":                {owner{pattern: 1}, 10_000, 5000},
		"a visit":                  {owner{visit: 1}, 10_000, maxRequestsPerVisit},
		"a visit, at a small gate": {owner{visit: 1}, 100, 50},
	} {
		a := allowance{limit: c.limit}
		entered := winners(c.limit, func(int) bool {
			_, ok := a.enter(c.owner)
			return ok
		})
		equal(t, name, entered, c.want)
	}
}

func TestOnlyTheLatestOfConcurrentOrdersStaysHeld(t *testing.T) {
	const tickets = 5000
	var h holds
	var latest [tickets]atomic.Uint64
	var numbering sync.Mutex
	winners(tickets, func(id int) bool {
		numbering.Lock()
		arrival := h.arrivals.Add(1)
		latest[id].Store(arrival)
		numbering.Unlock()
		return h.add(uint64(id), heldRequest{arrival, func() {}})
	})
	equal(t, "an earlier order is held", h.add(0, heldRequest{0, func() {}}), false)
	equal(t, "earlier orders that pass", winners(tickets, func(id int) bool { return h.remove(uint64(id), latest[id].Load()-1) }), 0)
	equal(t, "latest orders that pass", winners(tickets, func(id int) bool { return h.remove(uint64(id), latest[id].Load()) }), tickets)
}

func TestConcurrentRequestsAreSignedAlike(t *testing.T) {
	keys, now := newShopKeys([]string{secret, "another-secret-entirely"}), time.Now()
	signature := keys.sign(entryOpen, now)
	equal(t, "wrong signatures", winners(5000, func(int) bool { return keys.sign(entryOpen, now) != signature }), 0)
}
