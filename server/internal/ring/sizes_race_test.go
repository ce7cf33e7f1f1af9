//go:build race

package ring

// racingRounds is lower here, because the race detector makes each atomic operation slow.
const racingRounds = 50_000
