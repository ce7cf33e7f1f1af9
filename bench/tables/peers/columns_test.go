package main

import (
	"strings"
	"testing"
)

func TestCostsArePrintedButNotPublished(t *testing.T) {
	for want, columns := range map[string][]measure{
		"| server CPU per grant, µs | 64 × 16 | 64 × 1 |": measures(""),
		"| p99 of an acquire, ms | 64 × 16 | 64 × 1 |":    measures(""),
	} {
		all := table{measures: columns, latency: true}
		if got := all.details(); !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
		if got := all.markdown(); strings.Contains(got, want) || !strings.Contains(got, columns[0].name) {
			t.Errorf("want %q and no %q in\n%s", columns[0].name, want, got)
		}
	}
}
