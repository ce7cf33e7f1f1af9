package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// threeMembers is a fleet that is not started, and a table that fits it.
func threeMembers(t *testing.T) (*memberChange, *fleet.Table) {
	t.Helper()
	f, err := fleet.New(fleet.Options{Nodes: 3, Spares: true, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	table := &fleet.Table{Role: "leader", Commit: 7}
	for slot, n := range f.Members {
		table.Members = append(table.Members, fleet.Seat{Slot: slot, Client: n.Addr, State: "voter", Leader: slot == 1, Live: true, Applied: 7})
	}
	d := &drill{settings: &settings{name: "members"}, fleet: f, rec: history.NewRecorder(0)}
	return &memberChange{drill: d, ops: &operating{refusals: map[string]int{}}, old: f.Members[2]}, table
}

// A table in which a slot has not its one voter is not taken for whole.
func TestFlaws(t *testing.T) {
	c, whole := threeMembers(t)
	if got := c.flaw(whole, 7); got != "" {
		t.Fatalf("whole: %s", got)
	}
	for what, spoil := range map[string]func(t *fleet.Table){ // order does not matter: each spoils a table of its own
		"a voter lost":        func(t *fleet.Table) { t.Members = t.Members[:2] },
		"two in a slot":       func(t *fleet.Table) { t.Members = append(t.Members, t.Members[2]) },
		"one twice":           func(t *fleet.Table) { t.Members[2] = t.Members[0] },
		"still a learner":     func(t *fleet.Table) { t.Members[2].State = "learner" },
		"at the old address":  func(t *fleet.Table) { t.Members[2].Client = c.fleet.Nodes[5].Addr },
		"silent":              func(t *fleet.Table) { t.Members[0].Live = false },
		"behind":              func(t *fleet.Table) { t.Members[0].Applied = 6 },
		"nobody leads":        func(t *fleet.Table) { t.Members[1].Leader = false },
		"two lead":            func(t *fleet.Table) { t.Members[2].Leader = true },
		"no table at all":     func(t *fleet.Table) { *t = fleet.Table{} },
		"behind, by the lag ": func(t *fleet.Table) { t.Members[1].Applied = 0 },
	} {
		_, table := threeMembers(t)
		for slot := range table.Members {
			table.Members[slot].Client = whole.Members[slot].Client
		}
		if spoil(table); c.flaw(table, 7) == "" {
			t.Errorf("%s: taken for whole: %+v", what, table)
		}
	}
	if at := c.spare(); at != c.fleet.Nodes[5] || at.Slot != 2 {
		t.Errorf("the spare address of slot 2 is that of place %d", at.Place)
	}
	c.old = c.fleet.Nodes[5]
	if at := c.spare(); at != c.fleet.Nodes[2] {
		t.Errorf("from there it is that of place %d", at.Place)
	}
}

// A refusal must be one line that says what to do, and have a cause.
func TestRefusals(t *testing.T) {
	for _, r := range []struct {
		victim, errs, want string
	}{
		{"leader", "ticketing: 127.0.0.1:5225 knows no leader: ask again\n", ""},
		{"", "ticketing: 127.0.0.1:5225 knows no leader: ask again\n", "nobody was killed"},
		{"leader", "ticketing: peer unreachable (tried 127.0.0.1:6225); check that the node is running and retry\n", ""},
		{"leader", "ticketing: leadership transfer failed: leadership lost: retry\n", ""},
		{"leader", "ticketing: EOF\n", "what to do"},
		{"leader", "", "not one line"},
		{"leader", "ask again\nask again\n", "not one line"},
	} {
		c, _ := threeMembers(t)
		c.victim = r.victim
		c.refused(fleet.Said{Command: &fleet.Command{Words: "members remove 2"}, Errors: r.errs, Err: errors.New("exit status 1")})
		found := slices.Concat(c.result.failures, c.result.notes) // the latter on a busy machine
		if got := strings.Join(found, "; "); (got == "") != (r.want == "") || !strings.Contains(got, r.want) {
			t.Errorf("%q with victim %q: got %q, want %q", r.errs, r.victim, got, r.want)
		}
		if len(c.ops.notes()) < 3 || strings.Contains(fmt.Sprint(c.ops.notes()), "5225") {
			t.Errorf("notes: %q", c.ops.notes())
		}
	}
}

// A hand-over is as long as nobody grants between the two leaders.
func TestLongestHandOver(t *testing.T) {
	h := &history.History{}
	for i, node := range []int32{1, 2, 2, 1, 1, 3} {
		h.Ops = append(h.Ops, history.Op{Kind: history.Acquire, Outcome: history.Granted, Node: node,
			Return: time.Duration(i*i) * time.Second})
	}
	for since, want := range map[time.Duration]time.Duration{-1: 9, 2 * time.Second: 9, 10 * time.Second: 9, 20 * time.Second: 0} { // order does not matter: each is asked alone
		if got := longestHandOver(h, since); got != want*time.Second {
			t.Errorf("since %v: got %v, want %v", since, got, want*time.Second)
		}
	}
}
