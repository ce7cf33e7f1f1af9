package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const noValue = "–"

// A column formats a result. first is the result of the workload's first side on the same database.
type column struct {
	head string
	cell func(r, first *result) string
}

var publishedColumns = []column{
	{"orders/s", func(r, _ *result) string { return fmt.Sprintf("%.0f", paper.Median(r.rates)) }},
	{"÷ first", func(r, first *result) string {
		if r == first {
			return noValue
		}
		return paper.Ratio(r.ratios(first), 2)
	}},
	{"p99, ms", func(r, _ *result) string { return fmt.Sprintf("%.0f", 1000*p99(r.latencies)) }},
	{"connections", func(r, _ *result) string { return strconv.Itoa(r.peak) }},
	{"overtaken, %", func(r, _ *result) string { return fmt.Sprintf("%.1f", 100*r.perOrder(float64(r.overtaken))) }},
	{"unrelated query, ms", probeCell},
}

func probeCell(r, _ *result) string {
	if len(r.probes) == 0 {
		return noValue
	}
	return fmt.Sprintf("%.1f", 1000*paper.Median(r.probes))
}

// diagnosticColumns show what limits a side. They are means per order.
var diagnosticColumns = []column{
	{"database round trips", func(r, _ *result) string { return fmt.Sprintf("%.1f", r.perOrder(float64(r.roundTrips))) }},
	{"transaction, ms", func(r, _ *result) string { return fmt.Sprintf("%.1f", 1000*r.perOrder(r.transacting)) }},
	{"release, ms", func(r, _ *result) string { return fmt.Sprintf("%.1f", 1000*r.perOrder(r.releasing)) }},
	cpuColumn("nodes", nodesPart),
	cpuColumn("shop", shopPart),
	cpuColumn("database and Redis", storesPart),
	cpuColumn("relay", relayPart),
}

func cpuColumn(name string, p part) column {
	return column{"CPU of the " + name + ", ms", func(r, _ *result) string {
		return fmt.Sprintf("%.2f", 1000*r.perOrder(r.cpu[p].Seconds()))
	}}
}

// table returns Markdown. Each cell has a value for each database.
func table(title string, columns []column, workloads []workload) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s.\n\n| workload | variant |", title)
	for _, c := range columns {
		fmt.Fprintf(&text, " %s |", c.head)
	}
	text.WriteString("\n|" + strings.Repeat(" --- |", len(columns)+2) + "\n")
	for _, w := range workloads {
		name := w.name
		for _, s := range w.sides {
			fmt.Fprintf(&text, "| %s | %s |", name, s.name)
			for _, c := range columns {
				fmt.Fprintf(&text, " %s |", c.cellOf(s, w.sides[0]))
			}
			text.WriteString("\n")
			name = ""
		}
	}
	return text.String()
}

// writeHeads begins a table in Markdown.
func writeHeads(text *strings.Builder, heads ...string) {
	writeRow(text, heads...)
	writeRow(text, slices.Repeat([]string{"---"}, len(heads))...)
}

func writeRow(text *strings.Builder, cells ...string) {
	fmt.Fprintf(text, "| %s |\n", strings.Join(cells, " | "))
}

// cellOf prints equal values once.
func (c column) cellOf(s, first side) string {
	var values []string
	for _, kind := range databases {
		values = append(values, c.cell(s.results[kind], first.results[kind]))
	}
	return strings.Join(slices.Compact(values), " / ")
}

// chart returns the rates of many buyers as SVG. It has room for names of about 25 characters.
func chart(workloads []workload) string {
	groups := map[string][]paper.Bar{}
	for _, w := range workloads {
		if w.job.Buyers != manyBuyers {
			continue
		}
		for _, kind := range databases {
			title := fmt.Sprintf("%s, %s: orders per second", databaseNames[kind], w.name)
			for _, s := range w.sides {
				bar := paper.Bar{Name: s.name, Value: paper.Median(s.results[kind].rates), Ours: s.deployment.nodes > 0}
				groups[title] = append(groups[title], bar)
			}
		}
	}
	return paper.Bars(groups)
}
