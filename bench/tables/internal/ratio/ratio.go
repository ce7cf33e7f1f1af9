// Package ratio formats the ratios of paired runs.
package ratio

import (
	"fmt"
	"math"
	"slices"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// Level reports whether there are several ratios, and their range includes 1 at two decimals.
func Level(ratios []float64) bool {
	if len(ratios) < 2 {
		return false
	}
	return math.Round(100*slices.Min(ratios)) <= 100 && math.Round(100*slices.Max(ratios)) >= 100
}

// Format returns the median and the range. If the ratios are level, that word replaces the median.
func Format(ratios []float64, digits int) string {
	if Level(ratios) {
		return fmt.Sprintf("level (%.2f–%.2f)", slices.Min(ratios), slices.Max(ratios))
	}
	return paper.Spread(ratios, digits)
}
