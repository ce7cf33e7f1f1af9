package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

const (
	// waitSeconds is how long a buyer of a crowd waits for its turn.
	waitSeconds = 2
	// settleSeconds precede the measured time of a crowd. They exceed its wait, so that the queue has filled.
	settleSeconds = 3
	// The multiples of the capacity are bounded, because each buyer is a goroutine and a record.
	minMultiple, maxMultiple = 0.1, 100
)

// curve is a side's results for patient buyers, and for a crowd at each multiple of the capacity.
type curve struct {
	side
	peaks  []float64 // orders per second of patient buyers, by round
	points []point
}

// parseMultiples returns the numbers of a list with commas, in ascending order.
func parseMultiples(list string) ([]float64, error) {
	var multiples []float64
	for field := range strings.SplitSeq(list, ",") {
		multiple, err := strconv.ParseFloat(field, 64)
		inRange := multiple >= minMultiple && multiple <= maxMultiple
		if err != nil || !inRange {
			return nil, fmt.Errorf("%q is not a number from %v to %v", field, minMultiple, maxMultiple)
		}
		multiples = append(multiples, multiple)
	}
	slices.Sort(multiples)
	return slices.Compact(multiples), nil
}

// fifoPool is the side whose peak is the capacity: what the database serves with nothing in front of it.
func fifoPool(connections int) side {
	return side{name: fmt.Sprint("FIFO pool of ", connections), method: job.Method{Lock: job.FIFO, Sale: job.Locking, Permits: connections}}
}

// planCurves returns the sides that the options select.
func planCurves(o options) (curves []curve) {
	if o.multiples == nil {
		o.multiples = []float64{0.5, 1, 2, 5, 10}
	}
	recipe := job.Method{Lock: job.Recipe, Permits: o.permits, Pool: poolConnections}
	for _, s := range []side{
		{name: "recipe, " + memoryNode.name, method: recipe, deployment: memoryNode},
		{name: "recipe, " + durableNodes.name, method: recipe, deployment: durableNodes},
		fifoPool(o.permits),
		{name: "Redis lock", method: pooled(job.Redis, job.Plain)},
	} {
		if !o.only.MatchString(s.name) {
			continue
		}
		c := curve{side: s}
		for _, multiple := range o.multiples {
			c.points = append(c.points, point{multiple: multiple})
		}
		curves = append(curves, c)
	}
	return curves
}

func (c *comparison) compareCurves(ctx context.Context) error {
	if err := admitRecipe(ctx, c.databases[job.PostgreSQL]); err != nil {
		return err
	}
	if err := c.control(ctx, c.hotRow("control", 0)); err != nil {
		return err
	}
	title, err := c.repeat(func(round int) error { return c.curveRound(ctx, round) })
	if err != nil {
		return err
	}
	return c.publish(curveTable(title, c.curves), curveChart(c.curves))
}

// hotRow returns a workload whose measured time begins after so many seconds.
func (c *comparison) hotRow(name string, begin float64) workload {
	j := job.Job{Database: job.PostgreSQL, Buyers: fewBuyers, Arrival: begin, Seconds: begin + c.measure.Seconds()}
	return workload{name: name, language: goShop, job: j}
}

// curveRound measures the capacity again, because the machine's speed drifts. All sides then get the same arrivals.
func (c *comparison) curveRound(ctx context.Context, round int) error {
	capacity, err := c.peak(ctx, fifoPool(c.permits))
	if err != nil {
		return err
	}
	order := slices.All(c.curves)
	if round%2 == 1 {
		order = slices.Backward(c.curves)
	}
	for i, cv := range order {
		peak := capacity
		if cv.method.Lock != job.FIFO {
			peak, err = c.peak(ctx, cv.side)
			if err != nil {
				return err
			}
		}
		c.curves[i].peaks = append(cv.peaks, peak)
		for k, p := range cv.points {
			w := c.hotRow(fmt.Sprint(p.multiple, " × capacity"), settleSeconds)
			w.job.Crowd = job.Crowd{Rate: p.multiple * capacity, Wait: waitSeconds, Seed: uint64(round)}
			o, err := c.turn(ctx, w, cv.side, ampleUnits)
			if err != nil {
				return err
			}
			cv.points[k].add(o, w.job.Arrival, w.job.Seconds)
			fmt.Fprintf(os.Stderr, "%s: %s: %s\n", w.name, cv.name, diagnose(o))
		}
	}
	return nil
}

// peak returns a side's orders per second for patient buyers.
func (c *comparison) peak(ctx context.Context, s side) (float64, error) {
	w := c.hotRow("patient buyers", arrivalSeconds)
	o, err := c.turn(ctx, w, s, ampleUnits)
	if err != nil {
		return 0, err
	}
	return rate(o.Orders, w.job.Arrival, w.job.Seconds), nil
}
