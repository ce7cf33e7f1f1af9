package paper

import (
	"fmt"
	"math"
	"slices"
)

// Level reports whether there are several ratios, and their range includes 1 at two decimals.
func Level(ratios []float64) bool {
	if len(ratios) < 2 {
		return false
	}
	return math.Round(100*slices.Min(ratios)) <= 100 && math.Round(100*slices.Max(ratios)) >= 100
}

// Ratio returns the median and the range of the ratios of paired runs. If they are level, that word replaces the median.
func Ratio(ratios []float64, digits int) string {
	if Level(ratios) {
		return fmt.Sprintf("level (%.2f–%.2f)", slices.Min(ratios), slices.Max(ratios))
	}
	return Spread(ratios, digits)
}
