package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

type pauseRow struct{ scenario, figure string }

type pauseCell struct {
	pauseRow
	service paused
}

// add records the value of one run, and reports it as progress.
func (t *pauseTable) add(row pauseRow, p paused, value float64) {
	fmt.Fprintf(os.Stderr, "%-42s %-30s %-36s %7.1f\n", row.scenario, row.figure, p.name(), value)
	if !slices.Contains(t.rows, row) {
		t.rows = append(t.rows, row)
	}
	if t.values == nil {
		t.values = map[pauseCell][]float64{}
	}
	cell := pauseCell{row, p}
	t.values[cell] = append(t.values[cell], value)
}

func (t *pauseTable) markdown() string {
	head := []string{"state", "longest wait during, or memory"}
	var versions []string
	for _, p := range slices.Concat(t.services...) {
		head = append(head, p.name())
		if _, isOurs := p.(*pausedOurs); !isOurs {
			versions = append(versions, p.name()+" "+p.version())
		}
	}
	var b strings.Builder
	b.WriteString("| " + strings.Join(head, " | ") + " |\n")
	b.WriteString("|" + strings.Repeat(" --- |", len(head)) + "\n")
	for i, row := range t.rows {
		cells := []string{row.scenario, row.figure}
		if i > 0 && t.rows[i-1].scenario == row.scenario {
			cells[0] = ""
		}
		for _, group := range t.services {
			cells = append(cells, t.cells(row, group)...)
		}
		b.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	if len(versions) > 0 {
		fmt.Fprintf(&b, "\nVersions: %s.\n", strings.Join(versions, ", "))
	}
	if t.disturbed > 0 {
		fmt.Fprintf(&b, "\nMeasurements that began on a busy machine: %d.\n", t.disturbed)
	}
	return b.String()
}

func (t *pauseTable) cells(row pauseRow, group []paused) []string {
	own := t.values[pauseCell{row, group[0]}]
	cells := []string{paper.Spread(own, 0)}
	for _, p := range group[1:] {
		cells = append(cells, comparedMaxima(own, t.values[pauseCell{row, p}]))
	}
	return cells
}

// comparedMaxima gives the other service's values, the median of ours divided by them, and how often ours was lower.
// The range of the ratios would say little, because one slow sync can decide a maximum.
func comparedMaxima(own, other []float64) string {
	if len(other) == 0 {
		return "–"
	}
	var ratios []float64
	lower := 0
	for run := range other {
		ratios = append(ratios, own[run]/other[run])
		if own[run] < other[run] {
			lower++
		}
	}
	return fmt.Sprintf("%s<br>%.2f, lower in %d of %d", paper.Spread(other, 0), paper.Median(ratios), lower, len(other))
}
