package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/paper"
)

// definition says what a figure is about and what is wanted of it.
type definition struct {
	load, figure string
	reference    string  // what the reference is, if not the same on the ceiling
	goal         float64 // 0: none, it is there to be seen
	atLeast      bool    // else at most
	absolute     bool    // the goal is on the value itself, not on its ratio to the reference
	digits       int
}

var (
	rate1         = &definition{load: "64 × 1", figure: "replies/s"}
	cpu1          = &definition{load: "64 × 1", figure: "server CPU per reply, µs", digits: 3}
	rate16        = &definition{load: "64 connections × 16 in flight, acquire+release of own keys", figure: "replies/s", goal: 0.85, atLeast: true}
	rate48        = &definition{load: "64 × 48", figure: "replies/s", goal: 0.85, atLeast: true}
	cpu16         = &definition{load: "64 × 16", figure: "server CPU per reply, µs", goal: 1.25, digits: 3}
	acquire1      = &definition{load: "1 × 1", figure: "acquire p50, µs", goal: 1.6, digits: 1}
	handOver      = &definition{load: "one hot key, 64 waiters", figure: "release sent → next holder's `A` read, p50, µs", reference: "round trip of 1 × 1", goal: 2, digits: 1}
	hotRate       = &definition{load: "one hot key, 64 waiters", figure: "hand-overs/s", reference: "replies/s of 1 × 1", goal: 0.85, atLeast: true}
	crowdedRate   = &definition{load: "one hot key, 1,000 waiters", figure: "hand-overs/s", reference: "replies/s of 1 × 1", goal: 0.85, atLeast: true}
	relayedRate   = &definition{load: "one hot key, 64 waiters", figure: "hand-overs/s beside a relay without lock logic", reference: "by the relay", goal: 0.85, atLeast: true}
	relayedCrowd  = &definition{load: "one hot key, 1,000 waiters", figure: "hand-overs/s beside a relay without lock logic", reference: "by the relay", goal: 0.85, atLeast: true}
	relayRate     = &definition{load: "the relay itself, 64 waiters", figure: "hand-overs/s", reference: "replies/s of 1 × 1"}
	relayCrowd    = &definition{load: "the relay itself, 1,000 waiters", figure: "hand-overs/s", reference: "replies/s of 1 × 1"}
	cluster16     = &definition{load: "cluster of three, 64 × 16", figure: "replies/s", reference: "without lock logic", goal: 0.85, atLeast: true}
	cluster1      = &definition{load: "cluster of three, 1 × 1", figure: "acquire p50, µs", reference: "without lock logic", goal: 1.1}
	ballastCPU    = &definition{load: "waiters and keys present, 64 × 16 on others", figure: "server CPU per reply, µs", reference: "with 64 waiters present", goal: 1.3, digits: 3}
	perWaiter     = &definition{load: "waiters", figure: "heap bytes per waiter, key included", goal: 150, absolute: true, digits: 1}
	placesRate    = &definition{load: "64 connections × 16 in flight, keys of their own", figure: "replies/s", goal: 0.97, atLeast: true}
	placesCPU     = &definition{load: "64 × 16", figure: "server CPU per reply, µs", goal: 1.03, digits: 3}
	placesHotRate = &definition{load: "one hot key, 64 waiters", figure: "hand-overs/s", goal: 0.9, atLeast: true}
	placesHotCPU  = &definition{load: "one hot key, 64 waiters", figure: "server CPU per reply, µs", goal: 1.1, digits: 3}
	perConnection = &definition{load: "idle connections", figure: "resident bytes per connection", goal: 16 << 10, absolute: true}
)

// row is what the runs have shown of one figure.
type row struct {
	*definition
	products, references, ratios []float64
}

// report collects the runs.
type report struct {
	paired bool      // old against new: there are no goals
	sides  [2]string // what is measured, and what it is compared with
	rows   []*row
	voids  int // runs that were void and repeated
}

func newReport(paired bool) *report {
	if paired {
		return &report{paired: true, sides: [2]string{"new", "old"}}
	}
	return &report{sides: [2]string{"product", "ceiling"}}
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

// met says whether the median is within the goal.
func (o *row) met() bool {
	got := paper.Median(o.products)
	if !o.absolute {
		got = paper.Median(o.ratios)
	}
	if o.atLeast {
		return got >= o.goal
	}
	return got <= o.goal
}

// verdict is the goal, and whether it is met.
func (o *row) verdict() string {
	sign, met := "≤", "yes"
	if o.atLeast {
		sign = "≥"
	}
	if !o.met() {
		met = "**no**"
	}
	if o.goal == 0 {
		return " – | – |"
	}
	return fmt.Sprintf(" %s %v | %s |", sign, o.goal, met)
}

// markdown is the table.
func (r *report) markdown() string {
	var b strings.Builder
	columns, rule := "| load | figure | %s | %s | ratio |", "| --- | --- | --- | --- | --- |"
	if !r.paired {
		columns, rule = columns+" goal | met |", rule+" --- | --- |"
	}
	fmt.Fprintf(&b, columns+"\n"+rule+"\n", r.sides[0], r.sides[1])
	for _, o := range r.rows {
		compared := paper.Spread(o.references, o.digits)
		if !r.paired && o.reference != "" {
			compared += " " + o.reference
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |", o.load, o.figure, paper.Spread(o.products, o.digits), compared, paper.Spread(o.ratios, 2))
		if !r.paired {
			b.WriteString(o.verdict())
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "\nMedian (lowest–highest) of %d runs; of each run the round with the middle ratio counts, where the sides alternate. Void runs that were repeated: %d.\n", r.runs(), r.voids)
	return b.String()
}

func (r *report) runs() int {
	n := 0
	for _, o := range r.rows {
		n = max(n, len(o.products))
	}
	return n
}
