package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// The model of separate hosts slows every link and disk by modelSlowdown, and divides the measured
// times by it. The processes then hardly compete for the cores. It is optimistic, because their CPU
// time and their own timers shrink by that factor too. These times are before the slowdown.
const (
	modelSlowdown       = 20
	modelDiskWrite      = time.Millisecond
	modelBuyers         = 32
	modelArrivalSeconds = 0.05
	// modelShare is the length of a turn, relative to --measure.
	modelShare = 0.25
)

// slowdown returns the real seconds for each second of a workload or a result.
func (o *options) slowdown() float64 {
	if o.model {
		return modelSlowdown
	}
	return 1
}

func speedUp(orders []job.Order, factor float64) {
	for i := range orders {
		orders[i].Asked /= factor
		orders[i].Begun /= factor
		orders[i].Committed /= factor
		orders[i].Released /= factor
	}
}

func modelWorkload(o options) workload {
	j := job.Job{Buyers: modelBuyers, Arrival: modelArrivalSeconds, Seconds: modelArrivalSeconds + modelShare*o.measure.Seconds()}
	sides := poolAndPermits(o.updatePermits, job.Conditional, durableNodes)
	byRule := sides[1]
	byRule.name = "permits by the rule, " + durableNodes.name
	byRule.ruled = map[string]int{}
	return workload{fmt.Sprint(modelBuyers, " buyers, conditional UPDATE"), goShop, j, append(sides, byRule)}
}

// applyRule measures how many permits the hot-row recipe advises, if a side asks for that.
func (c *comparison) applyRule(ctx context.Context, w workload) error {
	i := slices.IndexFunc(w.sides, func(s side) bool { return s.ruled != nil })
	if i < 0 {
		return nil
	}
	w.job.Buyers = fewBuyers
	pool, err := c.turn(ctx, w, w.sides[0], ampleUnits)
	if err != nil {
		return err
	}
	w.job.Buyers = 1
	lone, err := c.turn(ctx, w, w.sides[i], ampleUnits)
	if err != nil {
		return err
	}
	rowRate := rate(pool.Orders, w.job.Arrival, w.job.Seconds)
	loneSeconds := medianSeconds(lone.Orders)
	fmt.Fprintf(os.Stderr, "the rule on %s: %.0f orders/s × %.1f ms\n", databaseNames[w.job.Database], rowRate, 1000*loneSeconds)
	w.sides[i].ruled[w.job.Database] = permitsByRule(rowRate, loneSeconds)
	return nil
}

func medianSeconds(orders []job.Order) float64 {
	var seconds []float64
	for _, order := range orders {
		seconds = append(seconds, order.Released-order.Asked)
	}
	return paper.Median(seconds)
}

func permitsByRule(rowRate, loneSeconds float64) int {
	return min(int(math.Ceil(rowRate*loneSeconds)), maxPermits)
}
