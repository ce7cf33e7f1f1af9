package main

import (
	"strings"
	"testing"
)

func TestCostColumnsNameOnlyTheirWorkloads(t *testing.T) {
	for want, columns := range map[string][]measure{
		"| server CPU per grant, µs | 64 × 1 | 64 waiters |\n":        measures(""),
		"| server CPU per grant, µs | 64 callers | 1,024 callers |\n": callers(),
	} {
		all := table{measures: columns}
		if got := all.markdown(); !strings.Contains(got, want) || !strings.Contains(got, columns[0].name) {
			t.Errorf("no %q or %q in\n%s", want, columns[0].name, got)
		}
	}
}

func TestTheLockLibraryHasItsOwnVersion(t *testing.T) {
	if got := new(lockLibrary).version(); !strings.HasPrefix(got, "v0.") {
		t.Errorf("got %q", got)
	}
}
