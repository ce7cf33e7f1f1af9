package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// point is one size of something that may make a request cost more.
type point struct {
	what    string // names the row
	size    int
	ballast load.Ballast
	load    load.Visits
	costs   []float64 // server CPU per reply, µs
}

// growth measures how the cost of a request grows with what is there, and with what it looks like. Every other run goes backwards: a machine
// that gets busier makes dearer what comes last.
func (c *command) growth(points []*point, run int) error {
	if run%2 == 1 {
		points = slices.Clone(points)
		slices.Reverse(points)
	}
	for _, p := range points {
		if err := c.grow(p); err != nil {
			return fmt.Errorf("%s: %s: %w", p.what, grouped(p.size), err)
		}
	}
	return nil
}

func (c *command) grow(p *point) (err error) {
	server, err := c.product("MAX_CONNECTIONS=8192", "MAX_TOTAL_WAITERS=65536", "MAX_WAITERS=16384", "MAX_KEYS=2000000")
	if err != nil {
		return err
	}
	defer stopping(server, &err)
	if p.ballast.Conns > 0 {
		present, err := p.ballast.Hold(target(server))
		if err != nil {
			return err
		}
		defer present.Close()
	}
	r, err := p.load.Run(target(server))
	if err != nil {
		return err
	}
	p.costs = append(p.costs, r.ServerCPUPerOp)
	return nil
}

// growthPoints are all sizes. A row begins with what the others are compared with.
func (c *command) growthPoints() (all []*point) {
	usual := c.ownKeys(64, 16)
	add := func(what string, size int, b load.Ballast, l load.Visits) {
		all = append(all, &point{what: what, size: size, ballast: b, load: l})
	}
	for _, n := range []int{1, 1000, 16_000, c.scale.ballastWaiters} {
		add("waiters for other keys", n, load.Ballast{Waiters: n, HotKeys: hotKeys, Conns: 64, KeyBytes: keyBytes}, usual)
	}
	for _, n := range []int{1, 10_000, c.scale.ballastKeys} {
		add("other keys held", n, load.Ballast{Keys: n, Conns: 64, KeyBytes: keyBytes}, usual)
	}
	for _, n := range []int{64, 512, 4096, 8100} { // some are the others' in the process's limit
		add("connections, 1,024 requests in flight in total, at least one each", n, load.Ballast{}, c.ownKeys(n, max(1, 1024/n)))
	}
	for _, n := range []int{24, 64, 128} {
		l := usual
		l.KeyBytes = n
		add("key length, bytes", n, load.Ballast{}, l)
	}
	for _, n := range []int{0, 11, 15} {
		l := load.Visits{Conns: 64, Depth: 4, KeyBytes: keyBytes, Keys: 100_000, Skew: float64(n) / 10, Wait: 60, Lease: 60, Warm: c.scale.warm, Measure: c.scale.measure}
		add("100,000 shared keys, Zipf exponent × 10", n, load.Ballast{}, l)
	}
	return all
}

// growthTable has a line for each thing that grows.
func growthTable(points []*point) string {
	var b strings.Builder
	b.WriteString("| variable | server CPU per reply at the first value; then value → ratio |\n| --- | --- |\n")
	var first *point
	for _, p := range points {
		if first == nil || first.what != p.what {
			if first != nil {
				b.WriteString(" |\n")
			}
			first = p
			fmt.Fprintf(&b, "| %s | %s: %.2f µs", p.what, grouped(p.size), paper.Median(p.costs))
			continue
		}
		ratios := make([]float64, len(p.costs))
		for i := range ratios {
			ratios[i] = p.costs[i] / first.costs[i]
		}
		fmt.Fprintf(&b, "; %s → %.2f", grouped(p.size), paper.Median(ratios))
	}
	b.WriteString(" |\n")
	return b.String()
}

func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
