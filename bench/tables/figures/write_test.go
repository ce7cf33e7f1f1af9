package main

import (
	"context"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
)

// An invalid wait makes the check fail at once, however busy the machine is.
func TestWritingATableChecksForAnIdleMachine(t *testing.T) {
	t.Setenv(idle.WaitVariable, "invalid")
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // nothing is measured if the check is missing
	c := command{write: "tables.md"}
	err := c.show(ctx, t.TempDir(), "tls")
	if err == nil || !strings.Contains(err.Error(), idle.WaitVariable) {
		t.Errorf("got %v, want the error of the check", err)
	}
}
