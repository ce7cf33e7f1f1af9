//go:build race

package raftglue

import (
	"runtime"

	wal "github.com/hashicorp/raft-wal"
)

// Go 1.26 runs all timers of a synctest bubble in one context of the race detector, which crashes if two threads use it at once
// (see go.dev/issue/78156). The detector judges by the order of synchronization, so it also finds races on one processor.
func init() {
	runtime.GOMAXPROCS(1)
}

// Tests copy and search whole segments, which are almost all zeros. At the real size, the race
// detector needs seconds for each.
func init() {
	wal.DefaultSegmentSize = 1 << 20
}
