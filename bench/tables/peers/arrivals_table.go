package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const (
	arrivalHead = "| locks/s × connections | service<br>Ticketing ÷ service | p50, µs | p99, µs | server CPU per lock, µs | KiB per connection " +
		"| generator's delay, µs: p50 / p99 |\n| --- | --- | --- | --- | --- | --- | --- |\n"
	// connsForMemory is how many connections it takes to outweigh what a server allocates anyway.
	connsForMemory = 1000
)

func (r arrivalRun) p50() float64      { return r.AcquireP50 }
func (r arrivalRun) p99() float64      { return r.AcquireP99 }
func (r arrivalRun) delayP50() float64 { return r.DelayP50 }
func (r arrivalRun) delayP99() float64 { return r.DelayP99 }

// cpuPerLock is in microseconds, for an acquire and its release on all servers together.
func (r arrivalRun) cpuPerLock() float64 { return r.ServerCores * r.Seconds * 1e6 / float64(r.Grants) }

func (r arrivalRun) kibPerConn() float64 { return float64(r.grownBytes) / 1024 / float64(r.Conns) }

// String is a line of the progress report.
func (r arrivalRun) String() string {
	return fmt.Sprintf("p50 %.0f, p99 %.0f, CPU %.0f, delay %.0f / %.0f µs; %.1f KiB; behind: %v",
		r.p50(), r.p99(), r.cpuPerLock(), r.DelayP50, r.DelayP99, r.kibPerConn(), r.Behind())
}

func (t *arrivalTable) markdown() string {
	var b strings.Builder
	b.WriteString(arrivalHead)
	for _, row := range t.rows {
		for side := range row.sides {
			b.WriteString("| " + strings.Join(row.cells(side), " | ") + " |\n")
		}
	}
	fmt.Fprintf(&b, "\nVersions: Redis %s.\n", t.rows[0].sides[1].version())
	if t.disturbed > 0 {
		fmt.Fprintf(&b, "\nMeasurements that began on a busy machine: %d.\n", t.disturbed)
	}
	return b.String()
}

func (row *arrivalRow) name() string { return withCommas(row.rate) + " × " + withCommas(row.conns) }

func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

func (row *arrivalRow) cells(side int) []string {
	name := ""
	if side == 0 {
		name = row.name()
	}
	memory := "–"
	if row.conns >= connsForMemory {
		memory = fmt.Sprintf("%.1f", paper.Median(row.values(side, arrivalRun.kibPerConn)))
	}
	return []string{
		name, row.sides[side].name(),
		row.compared(side, arrivalRun.p50), row.compared(side, arrivalRun.p99), row.compared(side, arrivalRun.cpuPerLock),
		memory, row.delays(side),
	}
}

func (row *arrivalRow) values(side int, figure func(arrivalRun) float64) (all []float64) {
	for _, r := range row.runs[side] {
		all = append(all, figure(r))
	}
	return all
}

// compared returns a figure, and for a peer also Ticketing's divided by it.
func (row *arrivalRow) compared(side int, figure func(arrivalRun) float64) string {
	values := row.values(side, figure)
	if side == 0 {
		return paper.Spread(values, 0)
	}
	ratios := row.values(0, figure)
	for run := range ratios {
		ratios[run] /= values[run]
	}
	return paper.Spread(values, 0) + "<br>" + paper.Ratio(ratios, 2)
}

// delays returns the generator's delays, and marks the runs in which it fell behind.
func (row *arrivalRow) delays(side int) string {
	text := fmt.Sprintf("%.0f / %.0f", paper.Median(row.values(side, arrivalRun.delayP50)), paper.Median(row.values(side, arrivalRun.delayP99)))
	behind := 0
	for _, r := range row.runs[side] {
		if r.Behind() {
			behind++
		}
	}
	if behind > 0 {
		text += fmt.Sprintf("<br>**behind** in %d of %d", behind, len(row.runs[side]))
	}
	return text
}
