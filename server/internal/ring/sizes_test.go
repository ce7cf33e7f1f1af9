//go:build !race

package ring

// racingRounds is enough to meet a window of a few instructions, if two goroutines get a core each.
const racingRounds = 2_000_000
