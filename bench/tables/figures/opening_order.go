package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/answer"
)

const (
	// One page in reloadOneIn is reloaded within reloadTime of the opening.
	reloadOneIn = 20
	reloadTime  = 5 * time.Second

	// drawnPlaces are read from the server drawDelay after the opening, before any visit has ended.
	drawnPlaces = 1000
	drawDelay   = time.Second

	// maxOvertakers is how many may enter ahead of a buyer with a better place: three seconds' admissions.
	maxOvertakers = 3 * openingRate
)

func reloadsAtOpening(buyer int) bool { return buyer%reloadOneIn == 0 }

// askOrReload sends a request. For some buyers, it cuts the last pause of the countdown short with a reload.
func (o *opening) askOrReload(ctx context.Context, q crowd.Request) (crowd.Reply, error) {
	page := &o.pages[q.Buyer]
	if page.reloadsNext {
		q.Verb = crowd.Reload
	}
	reply, err := o.browsers.Ask(ctx, q)
	page.id = cmp.Or(page.id, reply.ID)

	untilReload := o.countdown + reloadTime*time.Duration(q.Buyer)/time.Duration(o.buyers) - o.now()
	page.reloadsNext = reloadsAtOpening(q.Buyer) && reply.OpensIn > 0 && untilReload < reply.PollAfter
	if page.reloadsNext {
		reply.PollAfter = max(untilReload, time.Millisecond)
	}
	return reply, err
}

// openingPage is one buyer's waiting page. Only that buyer's requests use it while the crowd runs.
type openingPage struct {
	id          string // of its reservation
	reloadsNext bool
}

// readDraw notes the first places of the draw, which a gate does not reveal.
func (o *opening) readDraw(ctx context.Context) error {
	if err := o.sleepUntil(ctx, o.countdown+drawDelay); err != nil {
		return err
	}
	address := fmt.Sprintf("http://%s/reservations?semaphore=door&limit=%d", o.sale.leader.Admin, drawnPlaces)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("cannot read the draw: %s", response.Status)
	}
	var list answer.Reservations
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil {
		return fmt.Errorf("cannot read the draw: %w", err)
	}
	// Tokens rise with each offer. Waiters have none, and are listed in order.
	slices.SortStableFunc(list.Reservations, func(a, b answer.Reservation) int {
		return cmp.Compare(cmp.Or(a.Token, math.MaxUint64), cmp.Or(b.Token, math.MaxUint64))
	})
	for _, reservation := range list.Reservations {
		o.drawn = append(o.drawn, reservation.ID)
	}
	return nil
}

// overtakers returns, for each drawn buyer who followed the hints, how many with a worse place entered
// first. Only entries before the outage count.
func (o *opening) overtakers(r *crowd.Result) (counts []int) {
	buyerOf := map[string]int{}
	for buyer, page := range o.pages {
		buyerOf[page.id] = buyer
	}
	behind := map[int]time.Duration{} // when each buyer behind the current place entered
	for buyer := range r.Buyers {
		if b := &r.Buyers[buyer]; b.WasAdmitted() && b.Admitted < o.stopped {
			behind[buyer] = b.Admitted
		}
	}
	for _, id := range o.drawn {
		buyer, known := buyerOf[id]
		if !known {
			continue
		}
		entered := cmp.Or(behind[buyer], o.stopped)
		delete(behind, buyer)
		if reloadsAtOpening(buyer) {
			continue
		}
		count := 0
		for _, other := range behind {
			if other < entered {
				count++
			}
		}
		counts = append(counts, count)
	}
	return counts
}

func (o *opening) orderRows(r *crowd.Result) (worst, beyondBound openingRow) {
	counts := o.overtakers(r)
	most, overtaken := 0, 0
	for _, count := range counts {
		most = max(most, count)
		if count > maxOvertakers {
			overtaken++
		}
	}
	return openingRow{figure: "most buyers who overtook one", left: grouped(most)}, openingRow{
		figure: fmt.Sprintf("buyers overtaken by more than %d", maxOvertakers),
		left:   grouped(overtaken) + " of " + grouped(len(counts)),
		failed: overtaken > 0 || len(counts) == 0,
	}
}
