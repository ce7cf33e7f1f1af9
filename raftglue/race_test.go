//go:build race

package raftglue

import "runtime"

// Go 1.26 runs all timers of a synctest bubble in one context of the race detector, which crashes if two threads use it at once
// (see go.dev/issue/78156). The detector judges by the order of synchronization, so it also finds races on one processor.
func init() {
	runtime.GOMAXPROCS(1)
}
