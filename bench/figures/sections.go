package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/paper"
)

// sectionPart is a part that contributes its rows to a section.
type sectionPart struct {
	name  string
	setup string // what the names of its rows leave out
	once  bool   // a run takes minutes
}

// sections are the tables of BENCHMARKS.md, by their names for --only.
var sections = map[string][]sectionPart{
	"capacity": {
		{name: "waiters"},
		{name: "batches", setup: "3 nodes, 1,000,000 waiting"},
		{name: "crowd", once: true},
	},
	"waiting-room": {{name: "gate"}},
	"failover": {
		{name: "leader-kill"},
		{name: "waiters-return"},
		{name: "reservations", once: true},
	},
}

const sectionHead = "| workload | metric | result | ratio | baseline |\n| --- | --- | --- | --- | --- |\n"

// showSection measures the parts of a section, and puts their rows into one table.
func (c *command) showSection(ctx context.Context, dir, name string) error {
	started := time.Now()
	table := sectionHead
	voids := 0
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
		table += r.sectionRows(part.setup)
		voids += r.voids
	}
	return c.say(placeOf(name), started, c.runs, table+voidsNote(voids))
}

// sectionRows names the sides in each row, because the parts of a section share their column heads.
func (r *report) sectionRows(setup string) string {
	var b strings.Builder
	for _, o := range r.rows {
		workload := o.load
		if r.sides[0] != productSide {
			workload = r.sides[0] + ", " + workload
		}
		if setup != "" {
			workload = setup + ", " + workload
		}
		ratio, baseline := "", ""
		if !o.absolute {
			ratio = spread(o.ratios, 2)
			baseline = cmp.Or(o.reference, r.sides[1])
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", workload, o.figure, spread(o.products, o.digits), ratio, baseline)
	}
	return b.String()
}

// spread marks the value of a single run, and leaves out a range that says nothing.
func spread(values []float64, digits int) string {
	switch {
	case len(values) == 1:
		return fmt.Sprintf("%.*f (1 run)", digits, values[0])
	case slices.Min(values) == slices.Max(values):
		return fmt.Sprintf("%.*f", digits, values[0])
	}
	return paper.Spread(values, digits)
}
