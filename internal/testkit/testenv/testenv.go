// Package testenv keeps the caller's variables and files away from tests. Without it, a program
// that a test starts would join the caller's CLUSTER, or write into the caller's DATA_DIR.
package testenv

import (
	_ "embed" // for variables
	"os"
	"strings"
)

// variables lists what our programs, clients and examples read from the environment. The tests of
// Ruby and Python, and scripts/clean-env.sh, read the same file.
//
//go:embed variables.txt
var variables string

// Clear removes those variables from the environment of this process: with and without the prefix
// TICKETING_, in upper and in lower case.
//
// Call it in the TestMain of each package whose tests run our programs. If the test binary also
// stands in for such a program, call it after that branch.
func Clear() {
	for name := range strings.FieldsSeq(variables) {
		for _, spelling := range []string{name, "TICKETING_" + name} {
			// Unsetenv fails only on Windows.
			_ = os.Unsetenv(spelling)
			_ = os.Unsetenv(strings.ToLower(spelling))
		}
	}
}
