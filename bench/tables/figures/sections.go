package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// sectionPart is a part that contributes rows to a section. The part's own name for --only prints all of its rows.
type sectionPart struct {
	name  string
	setup string // what the names of its rows leave out
	once  bool   // a run takes minutes
	shown []*definition
}

// sections are the tables of BENCHMARKS.md, by their names for --only.
var sections = map[string][]sectionPart{
	"capacity": {
		{name: "waiters", setup: "1 node", shown: []*definition{onOneKey.arrival, onOneKey.bystander, onOneKey.overtaking, onOneKey.memory,
			onEightLoops.arrival, onEightLoops.memory, longQueueRate}},
		{name: "batches", setup: "3 nodes, 1,000,000 waiting", shown: []*definition{batchPollCPU, batchPollRate, batchCreations}},
		{name: "crowd", setup: "1 node", once: true, shown: []*definition{crowdFillRate, crowdPollRate, crowdPollStall, crowdMemory}},
	},
	"waiting-room": {
		{name: "gate", shown: []*definition{gateForwards, gatePolls}},
		{name: "costs", shown: ownCosts.all()},
		{name: "codes", shown: []*definition{codesReload, codesStall, codesIdle, codesMemory}},
	},
	"failover": {
		{name: "leader-kill", once: true, shown: []*definition{leaderKillTime}},
		{name: "waiters-return", shown: []*definition{returnTime, returnOrder}},
		{name: "reservations", once: true, shown: []*definition{queueFailover, queueCatchUp, queueMemory}},
		{name: "locks", once: true, shown: []*definition{locksFailover, locksLate, locksRenewal, locksMemory}},
		{name: "recovery", once: true, shown: []*definition{recoveryTime, recoveryMemory}},
	},
}

const sectionHead = "| workload | metric | result |\n| --- | --- | --- |\n"

// showSection measures the parts of a section, and puts their rows into one table.
func (c *command) showSection(ctx context.Context, dir, name string) error {
	started := time.Now()
	var table strings.Builder
	table.WriteString(sectionHead)
	for _, part := range sections[name] {
		c.only = part.name
		if err := c.build(ctx, dir); err != nil {
			return err
		}
		runs := c.runs
		if part.once {
			runs = 1
		}
		r, err := c.measure(ctx, runs)
		if err != nil {
			return err
		}
		table.WriteString(r.sectionRows(part))
	}
	return c.say(placeOf(name), started, c.runs, table.String())
}

// sectionRows names the sides in each row, because the parts of a section share their column heads. A repeated workload is left blank.
func (r *report) sectionRows(part sectionPart) string {
	var b strings.Builder
	previous := ""
	for _, o := range r.rows {
		if !slices.Contains(part.shown, o.definition) {
			continue
		}
		workload := o.load
		if r.sides[0] != productSide {
			workload = r.sides[0] + ", " + workload
		}
		if part.setup != "" {
			workload = part.setup + ", " + workload
		}
		result := spread(o.products, o.digits)
		if len(o.products) == 1 {
			result += " (once)"
		}
		if !o.absolute {
			result += "<br>" + relativeTo(cmp.Or(o.reference, r.sides[1]), o.ratios)
		}
		shown := workload
		if workload == previous {
			shown = ""
		}
		previous = workload
		fmt.Fprintf(&b, "| %s | %s | %s |\n", shown, o.figure, result)
	}
	return b.String()
}

func relativeTo(reference string, ratios []float64) string {
	if paper.Level(ratios) {
		return paper.Ratio(ratios, 2) + " with " + reference
	}
	return spread(ratios, 2) + " relative to " + reference
}

// spread returns the median, and the range unless all values are equal.
func spread(values []float64, digits int) string {
	median := number(paper.Median(values), digits)
	lowest := slices.Min(values)
	highest := slices.Max(values)
	if lowest == highest {
		return median
	}
	return fmt.Sprintf("%s (%s–%s)", median, number(lowest, digits), number(highest, digits))
}

// number formats a value that is not negative. Thousands are separated, and have no decimals.
func number(value float64, digits int) string {
	if value < 1000 {
		return strconv.FormatFloat(value, 'f', digits, 64)
	}
	return grouped(int(math.Round(value)))
}

func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
