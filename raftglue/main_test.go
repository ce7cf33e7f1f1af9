package raftglue

import (
	"flag"
	"testing"

	wal "github.com/hashicorp/raft-wal"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// Tests copy and search whole segments, which are almost all zeros. Only the long form spends the time for those of the real size.
func TestMain(m *testing.M) {
	flag.Parse()
	if raceDetector || !slow.Enabled() {
		wal.DefaultSegmentSize = 1 << 20
	}
	m.Run()
}
