package server

import (
	"testing"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

func TestOnlyDecidedCreationsOfCartsAreCounted(t *testing.T) {
	var counts cartCounts
	for _, r := range []*httpapi.Request{{Op: httpapi.Create}, {Op: httpapi.Create, Semaphore: "door"}, {Op: httpapi.Change}} {
		for _, outcome := range []httpapi.Outcome{httpapi.Held, httpapi.Waiting, httpapi.Unavailable, httpapi.NotLeader} {
			counts.count(r, outcome)
		}
	}
	if counts != (cartCounts{creations: 3, refusals: 1}) {
		t.Errorf("got %+v", counts)
	}
}
