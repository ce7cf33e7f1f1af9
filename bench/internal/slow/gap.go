package slow

import (
	"slices"
	"time"
)

// LongestGap returns the longest time between from and to that contains none of the grants, which may be in any order.
func LongestGap(grants []time.Duration, from, to time.Duration) (longest time.Duration) {
	last := from
	for _, at := range slices.Sorted(slices.Values(grants)) {
		if at > from && at < to {
			longest = max(longest, at-last)
			last = at
		}
	}
	return max(longest, to-last)
}
