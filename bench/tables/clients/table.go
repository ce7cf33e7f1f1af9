package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// position names a cell by the IDs of its row and column.
type position struct {
	storage     storage
	row, column string
}

// table has the rounds of each measured cell.
type table map[position][]round

// has reports whether any of these columns has a cell.
func (t table) has(columns []column) bool {
	for at := range t {
		if slices.ContainsFunc(columns, func(c column) bool { return c.id == at.column }) {
			return true
		}
	}
	return false
}

// locks returns the table of lockColumns.
func (t table) locks() string {
	return t.markdown(lockColumns, func(r row) string { return r.title }) + t.costOfPersistence()
}

// seats returns the table of seatColumns. They use no lock library, so a row names only its language.
func (t table) seats() string {
	return t.markdown(seatColumns, func(r row) string {
		language, _, _ := strings.Cut(r.title, " ÷")
		return language
	})
}

// markdown leaves out the rows that have no cell.
func (t table) markdown(columns []column, title func(row) string) string {
	var text strings.Builder
	text.WriteString("| Ticketing ÷ Redis<br>our rate / theirs, per second |")
	for _, c := range columns {
		text.WriteString(" " + c.title + " |")
	}
	text.WriteString("\n|" + strings.Repeat(" --- |", 1+len(columns)) + "\n")
	for where := range storages {
		var lines strings.Builder
		for _, r := range rows {
			lines.WriteString(t.line(where, r, title(r), columns))
		}
		if lines.Len() > 0 {
			fmt.Fprintf(&text, "| **%s** |%s\n%s", where, strings.Repeat(" |", len(columns)), &lines)
		}
	}
	return text.String()
}

func (t table) line(where storage, r row, title string, columns []column) string {
	cells := []string{title}
	measured := false
	for _, c := range columns {
		rounds := t[position{where, r.id, c.id}]
		measured = measured || len(rounds) > 0
		cells = append(cells, cell(rounds, c))
	}
	if !measured {
		return ""
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// costOfPersistence takes Go's client, which adds the least time of its own.
func (t table) costOfPersistence() string {
	memory := t[position{inMemory, "go", "1"}]
	disk := t[position{onDisk, "go", "1"}]
	if len(memory) == 0 || len(disk) == 0 {
		return ""
	}
	fast := median(memory, ourRate)
	slow := median(disk, ourRate)
	return fmt.Sprintf("\nA lone HTTP caller in Go makes %.0f holds per second in memory, and %.0f with the default `PERSIST`. A hold takes %.2f ms and %.2f ms.\n",
		fast, slow, 1000/fast, 1000/slow)
}

func cell(rounds []round, c column) string {
	if len(rounds) == 0 {
		return "–"
	}
	ratios := valuesOf(rounds, func(r round) float64 { return ourRate(r) / theirRate(r) })
	text := fmt.Sprintf("%s<br>%s / %s", paper.Ratio(ratios, 2), rate(median(rounds, ourRate)), rate(median(rounds, theirRate)))
	if c.operation == turn.Hot {
		ours := median(rounds, func(r round) float64 { return r[0].p99Millis })
		theirs := median(rounds, func(r round) float64 { return r[1].p99Millis })
		text += fmt.Sprintf("<br>p99 %.0f / %.0f ms", ours, theirs)
	}
	return text
}

func rate(perSecond float64) string {
	if perSecond < 1000 {
		return fmt.Sprintf("%.0f", perSecond)
	}
	return fmt.Sprintf("%.3g k", perSecond/1000)
}

func ourRate(r round) float64   { return r[0].perSecond }
func theirRate(r round) float64 { return r[1].perSecond }

func median(rounds []round, figure func(round) float64) float64 {
	return paper.Median(valuesOf(rounds, figure))
}

func valuesOf(rounds []round, figure func(round) float64) []float64 {
	var values []float64
	for _, r := range rounds {
		values = append(values, figure(r))
	}
	return values
}
