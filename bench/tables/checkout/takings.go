package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// The targets at three times the capacity.
const (
	leastPurchasePercent = 90 // of the orders
	mostPageSeconds      = 1  // at the median
)

// takings are the outcome of one sale in the Django shop.
type takings struct {
	trips               []trip
	orders, paid, seats int
	lateWebhooks        int
}

// purchases returns the trips whose buyers saw their paid order. Each counts as committed when its buyer saw it.
func (t takings) purchases() (purchases []job.Order) {
	for _, trip := range t.trips {
		if trip.outcome == bought {
			purchases = append(purchases, job.Order{Committed: trip.ended})
		}
	}
	return purchases
}

// diagnose tells how the trips ended.
func (t takings) diagnose() string {
	counts := map[string]int{}
	for _, trip := range t.trips {
		counts[trip.outcome]++
	}
	var parts []string
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[outcome], outcome))
	}
	return fmt.Sprintf("%s; %d seats sold; %d webhooks failed or timed out", strings.Join(parts, ", "), t.seats, t.lateWebhooks)
}

// saleResult is a measured row.
type saleResult struct {
	sale
	takings
	peak    float64 // purchases per second
	seconds float64 // of arrivals
}

// purchaseRate counts the second half of the arrivals, when the queues have filled. A burst counts until its last purchase.
func (r saleResult) purchaseRate() float64 {
	var all, inSecondHalf, last float64
	for _, purchase := range r.purchases() {
		all++
		last = max(last, purchase.Committed)
		if purchase.Committed >= r.seconds/2 && purchase.Committed < r.seconds {
			inSecondHalf++
		}
	}
	if r.burst > 0 && all > 0 {
		return all / last
	}
	return inSecondHalf / (r.seconds / 2)
}

// pageSeconds applies a statistic to the times of the first page. It returns 0 if no buyer came.
func (t takings) pageSeconds(statistic func([]float64) float64) float64 {
	var seconds []float64
	for _, trip := range t.trips {
		seconds = append(seconds, trip.page)
	}
	if len(seconds) == 0 {
		return 0
	}
	return statistic(seconds)
}

func (t takings) meetsTargets() bool {
	return percent(len(t.purchases()), t.orders) >= leastPurchasePercent && t.pageSeconds(paper.Median) < mostPageSeconds
}

// saleTable returns Markdown.
func saleTable(title string, results []saleResult) string {
	var text strings.Builder
	writeHeads(&text, title, "peak, purchases/s", "buyers", "orders", "purchases", "purchases/s, % of the peak", "unpaid orders", "page, s: median / p99")
	for _, r := range results {
		name := r.name
		if r.hasTarget && !r.meetsTargets() {
			name += " (**failed**)"
		}
		writeRow(&text,
			name,
			fmt.Sprintf("%.1f", r.peak),
			strconv.Itoa(len(r.trips)),
			strconv.Itoa(r.orders),
			strconv.Itoa(len(r.purchases())),
			fmt.Sprintf("%.0f", 100*r.purchaseRate()/r.peak),
			strconv.Itoa(r.orders-r.paid),
			fmt.Sprintf("%.2f / %.2f", r.pageSeconds(paper.Median), r.pageSeconds(p99)),
		)
	}
	return text.String()
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }
