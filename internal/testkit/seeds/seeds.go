// Package seeds makes random tests repeatable. It adds the flag -seed to the tests that import it.
package seeds

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var chosen = flag.Uint64("seed", 1, "seed of the random tests; 0 draws a new one for each test")

// For returns the seed of a random test, and logs it. The seed is never 0.
func For(t testing.TB) uint64 {
	t.Helper()
	seed := *chosen
	if seed == 0 {
		seed = 1 + uint64(rand.Uint32())
	}
	t.Logf("repeat with -seed %d", seed)
	return seed
}
