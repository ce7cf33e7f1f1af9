//go:build race

package raftglue

// The race detector has seen every goroutine of a restore after the first; the other nine take it a minute.
const restoredStates = 1

const raceDetector = true
