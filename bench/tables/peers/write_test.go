package main

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
)

// An invalid wait makes the check fail at once, however busy the machine is.
func TestWritingATableChecksForAnIdleMachine(t *testing.T) {
	t.Setenv(idle.WaitVariable, "invalid")
	err := readyToWrite(t.Context(), "../../../BENCHMARKS.md", placeOfPeers)
	if err == nil || !strings.Contains(err.Error(), idle.WaitVariable) {
		t.Errorf("got %v, want the error of the check", err)
	}
}
