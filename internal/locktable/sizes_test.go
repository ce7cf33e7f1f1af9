//go:build !race

package locktable_test

import "time"

const manyKeys = 1_000_000

// callBound is how long one call may hold a table, which everybody waits for: a batch, a part of a snapshot.
const callBound = 2 * time.Millisecond

const (
	mostHistories = 300
	mostTraces    = 400
)
