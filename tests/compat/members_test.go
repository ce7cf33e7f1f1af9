//go:build compat

package compat

import (
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// This tree's command line changes the members under the release's leader, and the release's under this tree's.
func TestMembersChangeInAMixedCluster(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 3})
	oldLeader := awaitLeader(t, f)
	first, second := f.Members[(oldLeader.Slot+1)%3], f.Members[(oldLeader.Slot+2)%3]
	must(t, first.Stop())
	restart(t, f, first, *current)
	f.CLI = filepath.Join(*current, "ticketing")
	removeAndReturn(t, f, second, *current)

	must(t, oldLeader.Stop())
	restart(t, f, oldLeader, *released)
	f.CLI = filepath.Join(*released, "ticketing")
	removeAndReturn(t, f, oldLeader, *released)
}

// removeAndReturn removes a member, repeats that, and brings it back empty with the given programs.
func removeAndReturn(t *testing.T, f *fleet.Fleet, n *fleet.Node, programs string) {
	t.Helper()
	order := func(c *fleet.Command) {
		if said := c.Run(); said.Err != nil {
			t.Fatalf("%s %s: %v: %s", f.CLI, c.Words, said.Err, said.Errors)
		}
	}
	slot := strconv.Itoa(n.Slot)
	order(f.At(n, timeout, "members", "remove", slot))
	must(t, n.Stop())
	order(f.ByList(nil, timeout, "members", "remove", slot))
	table, err := f.Table()
	must(t, err)
	if len(table.Members) != 2 || slices.ContainsFunc(table.Members, func(s fleet.Seat) bool { return s.Slot == n.Slot }) {
		t.Fatalf("after the removal of slot %s: %+v", slot, table)
	}
	must(t, n.Forget())
	restart(t, f, n, programs)
	order(f.ByList(nil, timeout, "members", "replace", slot, n.Addr))
}
