package queue

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// pollsPerSecond runs pollers that follow each hint exactly, as pages without scripts do. They are
// far back, and so begin with one poll a minute. hint answers their polls from second 0 on.
func pollsPerSecond(crowd, seconds int, hint func(now time.Time) int) []float64 {
	polls := make([]float64, seconds+60)
	for second := range 60 {
		polls[second] = float64(crowd) / 60
	}
	for second := range seconds {
		// Pollers are spread over their second, and so their next polls over the seconds in between.
		pause, next := hint(time.Unix(int64(second), 0)), hint(time.Unix(int64(second), 999e6))
		for after := pause; after <= next; after++ {
			polls[second+after] += polls[second] / float64(next-pause+1)
		}
	}
	return polls[:seconds]
}

func TestHintsBoundPollersThatRememberNothing(t *testing.T) {
	for _, crowd := range []int{2000, 19_000, 100_000, 1_000_000} {
		usual := float64(crowd) / 60
		var h hints
		h.noteCrowd(crowd)
		h.noteCrowd(0) // a reset
		for event, c := range map[string]struct {
			hint func(time.Time) int
			most float64
		}{
			"outage":         {func(now time.Time) int { return h.afterFailure(now, 1) }, 2 * usual},
			"shared address": {h.whileCrowdedOut, 2 * usual},
			"closing":        {func(now time.Time) int { return h.whileClosed(now, 1) }, max(usual, 3400)},
		} {
			peak := slices.Max(pollsPerSecond(crowd, 300, c.hint))
			if peak > c.most {
				t.Errorf("%s with %d buyers: %.0f polls per second, want at most %.0f", event, crowd, peak, c.most)
			}
		}
	}
}

func TestABuyerNearTheFrontKeepsAShortHint(t *testing.T) {
	var h hints
	now := time.Unix(1e9, 0)
	const near, middle, drawnFar = 1, 2, 3
	h.note(now, near, Place{PollAfter: 54, Long: true})
	h.note(now, middle, Place{PollAfter: 12})
	h.note(now, drawnFar, Place{PollAfter: 1})
	h.note(now, drawnFar, Place{PollAfter: 60})
	h.noteCrowd(1_000_000)
	all := func() string {
		return fmt.Sprint(h.afterFailure(now, near), h.afterFailure(now, middle), h.afterFailure(now, drawnFar))
	}
	gatetest.Equal(t, "hints as the outage begins", all(), "5 5 5")
	for range 20 {
		now = now.Add(30 * time.Second)
		h.sweep(now)
		gatetest.Equal(t, "hints in a long outage", all(), "5 12 30")
	}
	gatetest.Equal(t, "hints at a closed door", fmt.Sprint(h.whileClosed(now, near), h.whileClosed(now, drawnFar)), "30 60")

	now = now.Add(frontMemory + time.Second)
	h.sweep(now)
	gatetest.Equal(t, "buyers remembered", len(h.front), 0)
	gatetest.Equal(t, "hints as another outage begins", all(), "5 5 5")
}

func TestAQueueBacksOffByPosition(t *testing.T) {
	q, server := newQueue(t, 0, "")
	gatetest.Must(t, server.Admin().SetSemaphore(t.Context(), "door", reservation.Controls{Rate: "1/m"}))
	var buyers []ticket.Visitor
	for range NearPlaces + 1 {
		_, v := q.Locate(t.Context(), ticket.NewVisitor(), Rejoin, netip.Prefix{})
		buyers = append(buyers, v)
	}
	q.server.calls.take() // no call reaches the server from here on
	hint := func(v ticket.Visitor) int {
		p, _ := q.Locate(t.Context(), v, ShortPoll, netip.Prefix{})
		gatetest.Equal(t, "state", p.State, StateOutage)
		return p.PollAfter
	}
	gatetest.Equal(t, "first hint far back", hint(buyers[NearPlaces]), 5)
	server.Advance(time.Minute)
	gatetest.Equal(t, "later hint far back", hint(buyers[NearPlaces]), 30)
	gatetest.Equal(t, "later hint at the front", hint(buyers[0]), 5)
}
