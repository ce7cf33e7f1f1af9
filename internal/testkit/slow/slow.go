// Package slow keeps long simulations out of a plain `go test`. The steps of scripts/test turn
// them on, unless they pass -short.
package slow

import (
	"os"
	"testing"
)

const variable = "TICKETING_SLOW_TESTS"

// Enabled reports whether slow tests, and the long forms of other tests, should run. That needs
// TICKETING_SLOW_TESTS=1, and is never the case with -short.
func Enabled() bool {
	return os.Getenv(variable) == "1" && !testing.Short()
}

// Sampled reports whether a test may play only some of its cases: with -short, except in the steps with the race detector.
func Sampled() bool { return testing.Short() && os.Getenv(variable) != "race" }

// TestOrRace is Test for a test that must also run in the steps with the race detector, which otherwise run only short tests.
func TestOrRace(t testing.TB) {
	t.Helper()
	if os.Getenv(variable) != "race" {
		Test(t)
	}
}

// Test skips t unless slow tests are enabled.
func Test(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("slow: set " + variable + "=1, without -short")
	}
}
