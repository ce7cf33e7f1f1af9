//go:build planted

package server

import (
	"fmt"
	"os"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/raftglue"
)

// A build with the tag planted takes its fault from TICKETING_PLANTED.
func init() {
	name := os.Getenv("TICKETING_PLANTED")
	if raftglue.Plant(name) {
		return
	}
	if err := locktable.Plant(name); err != nil {
		fmt.Fprintf(os.Stderr, "%v, and %q of raftglue\n", err, []string{raftglue.EmptyVote, raftglue.VoterLost, raftglue.SyncSkipped, raftglue.EarlyAck})
		os.Exit(2)
	}
}
