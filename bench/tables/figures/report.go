package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
	"github.com/ticketing-go/ticketing/bench/tables/internal/ratio"
)

// definition describes one row of a table.
type definition struct {
	load, figure string
	reference    string // names the baseline, unless it is the same load on the no-op server
	absolute     bool   // there is no baseline
	digits       int
}

var (
	rate1         = &definition{load: "64 × 1", figure: "replies/s"}
	cpu1          = &definition{load: "64 × 1", figure: "server CPU per reply, µs", digits: 3}
	rate16        = &definition{load: "64 × 16", figure: "replies/s"}
	rate48        = &definition{load: "64 × 48", figure: "replies/s"}
	cpu16         = &definition{load: "64 × 16", figure: "server CPU per reply, µs", digits: 3}
	acquire1      = &definition{load: "1 × 1", figure: "acquire p50, µs", digits: 1}
	handOver      = &definition{load: "one hot key, 64 waiters", figure: "handoff p50, µs", reference: "no-op round trip at 1 × 1", digits: 1}
	hotRate       = &definition{load: "one hot key, 64 waiters", figure: "handoffs/s", reference: "Ticketing's replies/s at 1 × 1"}
	crowdedRate   = &definition{load: "one hot key, 1,000 waiters", figure: "handoffs/s", reference: "Ticketing's replies/s at 1 × 1"}
	relayedRate   = &definition{load: "one hot key, 64 waiters", figure: "handoffs/s", reference: "no-op relay"}
	relayedCrowd  = &definition{load: "one hot key, 1,000 waiters", figure: "handoffs/s", reference: "no-op relay"}
	relayRate     = &definition{load: "no-op relay, 64 waiters", figure: "handoffs/s", reference: "Ticketing's replies/s at 1 × 1"}
	relayCrowd    = &definition{load: "no-op relay, 1,000 waiters", figure: "handoffs/s", reference: "Ticketing's replies/s at 1 × 1"}
	cluster16     = &definition{load: "3 nodes, 64 × 16", figure: "replies/s"}
	cluster1      = &definition{load: "3 nodes, 1 × 1", figure: "acquire p50, µs"}
	ballastCPU    = &definition{load: "64 × 16, with 1,000,000 held keys and 58,000 waiters", figure: "server CPU per reply, µs", reference: "with 64 of each", digits: 3}
	perWaiter     = &definition{load: "waiters", figure: "heap bytes per waiter, key included", absolute: true, digits: 1}
	placesRate    = &definition{load: "64 × 16", figure: "replies/s"}
	placesCPU     = &definition{load: "64 × 16", figure: "server CPU per reply, µs", digits: 3}
	placesHotRate = &definition{load: "one hot key, 64 waiters", figure: "handoffs/s"}
	placesHotCPU  = &definition{load: "one hot key, 64 waiters", figure: "server CPU per reply, µs", digits: 3}
	perConnection = &definition{load: "idle connections", figure: "resident bytes per connection", absolute: true}
)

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
	voids  int // runs that were void and repeated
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
	r.voids += all.voids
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
		line(o.load, o.figure, paper.Spread(o.products, o.digits), compared, ratio.Format(o.ratios, 2))
	}
	return b.String() + voidsNote(r.voids)
}

func voidsNote(voids int) string {
	if voids == 0 {
		return ""
	}
	return fmt.Sprintf("\nInvalid measurements repeated: %d.\n", voids)
}

func (r *report) runs() int {
	n := 0
	for _, o := range r.rows {
		n = max(n, len(o.products))
	}
	return n
}
