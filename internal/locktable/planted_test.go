//go:build planted

package locktable_test

import (
	"fmt"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// TestPlantedFaultsAreCaught plants each fault and wants the histories or the delayed world to notice it:
//
//	go test -tags planted -run Planted ./internal/locktable
//
// Nothing else in this package means anything in such a build.
func TestPlantedFaultsAreCaught(t *testing.T) {
	seed := seedOf(t)
	for _, name := range []string{"double-grant", "early-expiry", "token-reused", "token-falls", "stale-release", "lost-release",
		"lost-waiter", "queue-jumped", "grant-after-no", "answer-before-commit", "clock-told-twice",
		"place-forgotten", "extension-lost"} {
		t.Run(name, func(t *testing.T) {
			if err := locktable.Plant(name); err != nil {
				t.Fatal(err)
			}
			defer locktable.Plant("")
			by := caughtByHistory(seed)
			if by == "" {
				by = caughtByWorld(seed)
			}
			t.Log(by)
			if by == "" {
				t.Errorf("%s is caught by nothing", name)
			}
		})
	}
}

func TestPlantedSaleFaultsAreCaught(t *testing.T) {
	seed := seedOf(t)
	for _, name := range []string{
		"capacity-plus-one", "reservation-forgotten", "stale-not-found", "serial-ignored", "passed-over-early", "rank-lost", "cart-key-freed",
	} {
		t.Run(name, func(t *testing.T) {
			if err := locktable.Plant(name); err != nil {
				t.Fatal(err)
			}
			defer locktable.Plant("")
			for s := range uint64(*traces) {
				if err := playSaleTrace(seed+s, map[string]int{}); err != nil {
					t.Logf("trace %d: %v", s+1, err)
					return
				}
			}
			t.Error("no trace catches it")
		})
	}
}

func caughtByHistory(seed uint64) string {
	for s := seed; s < seed+uint64(*histories); s++ {
		if lines, err := newMix(s, s%2 == 0).play(); err != nil {
			return fmt.Sprintf("history %d, line %d", s-seed+1, len(lines))
		}
	}
	return ""
}

func caughtByWorld(seed uint64) string {
	for s := seed; s < seed+uint64(*traces); s++ {
		rates, steps := makeTrace(s, *length)
		if _, broke, n := playTrace(rates, steps); broke != "" {
			return fmt.Sprintf("trace %d, step %d: %s", s-seed+1, n, broke)
		}
	}
	return ""
}
