//go:build race

package locktable_test

import "time"

// One goroutine uses a table: the race detector finds nothing in the last 900,000 keys, and takes a minute for them.
const manyKeys = 100_000

// The race detector makes a table some ten times as slow.
const callBound = 20 * time.Millisecond

// Histories play on one goroutine too: all of them are played without the race detector, with which they take a busy machine longer than
// the ten minutes that a package has.
const (
	mostHistories = 30
	mostTraces    = 40
)
