package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// definition describes one row of a table.
type definition struct {
	load, figure string
	reference    string // names the baseline, unless it is the same load on the no-op server
	absolute     bool   // there is no baseline
	digits       int
}

// row is what the runs have shown of one figure.
type row struct {
	*definition
	products, references, ratios []float64
}

// report collects the runs.
type report struct {
	paired bool      // old against new
	sides  [2]string // what is measured, and what it is compared with
	rows   []*row
}

const productSide = "Ticketing"

func newReport(paired bool) *report {
	if paired {
		return &report{paired: true, sides: [2]string{"new", "old"}}
	}
	return &report{sides: [2]string{productSide, "baseline"}}
}

// add takes one run's values. reference is not used for an absolute figure.
func (r *report) add(d *definition, product, reference float64) {
	i := slices.IndexFunc(r.rows, func(o *row) bool { return o.definition == d })
	if i < 0 {
		i = len(r.rows)
		r.rows = append(r.rows, &row{definition: d})
	}
	o := r.rows[i]
	o.products = append(o.products, product)
	if !d.absolute {
		o.references = append(o.references, reference)
		o.ratios = append(o.ratios, product/reference)
	}
}

// middle adds one run that is made of rounds: of each figure the values of the round whose ratio is the middle one. What else the machine
// does changes from one second to the next, and a median of short rounds feels less of it than one long round a side.
func (r *report) middle(rounds int, round func(r *report, n int) error) error {
	all := newReport(r.paired)
	all.sides = r.sides
	for n := range rounds {
		if err := round(all, n); err != nil {
			return err
		}
	}
	for _, o := range all.rows {
		if o.absolute {
			r.add(o.definition, paper.Median(o.products), 0)
			continue
		}
		order := make([]int, len(o.ratios))
		for i := range order {
			order[i] = i
		}
		slices.SortFunc(order, func(a, b int) int { return cmp.Compare(o.ratios[a], o.ratios[b]) })
		i := order[len(order)/2]
		r.add(o.definition, o.products[i], o.references[i])
	}
	return nil
}

// markdown returns the table. It has baseline and ratio columns only if a row fills them.
func (r *report) markdown() string {
	columns := 3
	if slices.ContainsFunc(r.rows, func(o *row) bool { return !o.absolute }) {
		columns = 5
	}
	var b strings.Builder
	line := func(cells ...string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells[:columns], " | ")) }
	line("workload", "metric", r.sides[0], r.sides[1], "ratio")
	line("---", "---", "---", "---", "---")
	for _, o := range r.rows {
		compared := paper.Spread(o.references, o.digits)
		if !r.paired && o.reference != "" {
			compared += ", " + o.reference
		}
		line(o.load, o.figure, paper.Spread(o.products, o.digits), compared, paper.Ratio(o.ratios, 2))
	}
	return b.String()
}

func (r *report) runs() int {
	n := 0
	for _, o := range r.rows {
		n = max(n, len(o.products))
	}
	return n
}
