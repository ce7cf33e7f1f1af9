//go:build compat

package compat

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// Release 0.1.0 gives the second reason.
var cannotReadTheLog = regexp.MustCompile("newer version|the log holds what this node cannot read")

// An operator has upgraded all members but one, whose release does not read the format that this tree proposes.
func TestOldMemberExitsAndKeepsItsData(t *testing.T) {
	if isAtLeast(t, "1.3.0") {
		t.Skip("needs a release before 1.3.0")
	}
	t.Parallel()
	f := startReleased(t, 3)
	acquire(t, connect(t, f), "before", longLease)
	f.Kill()
	upgraded, old := f.Members[:2], f.Members[2]
	for _, n := range upgraded {
		n.Bin = filepath.Join(*current, "ticketingd")
		must(t, n.Start())
	}
	await(t, "the upgraded members", func() bool { return upgraded[0].Ready() == nil && upgraded[1].Ready() == nil })
	acquire(t, connect(t, &fleet.Fleet{Members: upgraded, Token: f.Token}), "meanwhile", longLease)

	for range 2 { // a supervisor restarts it
		must(t, old.Start())
		await(t, "the exit of the old member", func() bool { return old.Ended() != nil })
		if why := old.Ended().Error(); !cannotReadTheLog.MatchString(why) {
			t.Fatalf("the old member ended with: %s", why)
		}
	}

	restart(t, f, old, *current)
	await(t, "both keys on the upgraded member", func() bool {
		keys, err := old.Keys()
		return err == nil && keys == 2
	})
}
