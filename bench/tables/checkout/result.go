package main

import (
	"cmp"
	"math"
	"slices"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

// orderToleranceSeconds is how close together two buyers may ask, and still be served in either order.
const orderToleranceSeconds = 0.01

// outcome is what a shop reports of a turn, and what the turn has cost.
type outcome struct {
	job.Report
	roundTrips int // of the orders, to the database
	cpu        split
}

// result is one side's turns in a workload, on one database. Times are in seconds.
type result struct {
	rates     []float64 // orders per second, by round
	latencies []float64 // of every order
	probes    []float64 // latencies of the unrelated query
	peak      int       // the most transactions that were open at once

	// Totals of all orders.
	overtaken, roundTrips  int
	transacting, releasing float64
	cpu                    split
}

func (r *result) add(o outcome, from, until float64) {
	r.rates = append(r.rates, rate(o.Orders, from, until))
	r.probes = append(r.probes, o.Probes...)
	r.peak = max(r.peak, peakTransactions(o.Orders))
	r.overtaken += overtaken(o.Orders)
	r.roundTrips += o.roundTrips
	for p := range parts {
		r.cpu[p] += o.cpu[p]
	}
	for _, order := range o.Orders {
		r.latencies = append(r.latencies, order.Released-order.Asked)
		r.transacting += order.Committed - order.Begun
		r.releasing += order.Released - order.Committed
	}
}

func (r *result) perOrder(total float64) float64 { return total / float64(len(r.latencies)) }

// overtaken counts the orders that committed after one that was asked for later.
func overtaken(orders []job.Order) (count int) {
	byCommit := func(a, b job.Order) int { return cmp.Compare(a.Committed, b.Committed) }
	var latest float64
	for _, order := range slices.SortedFunc(slices.Values(orders), byCommit) {
		latest = max(latest, order.Asked)
		if latest-order.Asked >= orderToleranceSeconds {
			count++
		}
	}
	return count
}

// rate counts from the first commit to the last one between two times. That leaves out the arrival, and the tail, in which sleeping
// pollers return one by one. There must be an order.
func rate(orders []job.Order, from, until float64) float64 {
	var commits []float64
	for _, order := range orders {
		commits = append(commits, order.Committed)
	}
	slices.Sort(commits)
	first, _ := slices.BinarySearch(commits, from)
	end, _ := slices.BinarySearch(commits, until)
	counted := commits[first:end]
	if len(counted) < 2 {
		return float64(len(commits)) / slices.Max(commits)
	}
	return float64(len(counted)-1) / (slices.Max(counted) - counted[0])
}

func peakTransactions(orders []job.Order) int {
	type step struct {
		at     float64
		change int
	}
	var steps []step
	for _, order := range orders {
		steps = append(steps, step{order.Begun, 1}, step{order.Committed, -1})
	}
	slices.SortFunc(steps, func(a, b step) int { return cmp.Or(cmp.Compare(a.at, b.at), a.change-b.change) })
	open, peak := 0, 0
	for _, s := range steps {
		open += s.change
		peak = max(peak, open)
	}
	return peak
}

func p99(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	rank := int(math.Ceil(0.99 * float64(len(sorted))))
	return sorted[rank-1]
}

// ratios divides the rates of r by those of other in the same rounds.
func (r *result) ratios(other *result) []float64 {
	var ratios []float64
	for round, own := range r.rates {
		ratios = append(ratios, own/other.rates[round])
	}
	return ratios
}
