//go:build !race

package raftglue

const restoredStates = 10

const raceDetector = false
