//go:build compat

package compat

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const firstRecoveredToken = 1 << 52 // above a counter that has started from the clock

// loseReleasedSale starts a sale on the release, with waiters in its snapshot and in its log. It kills the sale, and returns the
// directory of its leader.
func loseReleasedSale(t *testing.T, nodes int, env ...string) (f *fleet.Fleet, survivor string) {
	f = startFleet(t, fleet.Options{Nodes: nodes, HTTP: true, Env: append(env, adminToken)})
	join := func(id string) {
		reserve(t, f, http.MethodPut, id, `{"semaphore": "queue", "lease_seconds": 600, "idle_seconds": 900, "claim_seconds": 900}`)
	}
	control(t, f, http.MethodPatch, "queue", `{"capacity": 0}`)
	join("first")
	reserve(t, f, http.MethodPut, "cart", `{"keys": ["seat"], "lease_seconds": 600}`)
	if nodes == 1 { // once is enough: it takes seconds
		awaitSnapshots(t, f)
	}
	join("second")
	join("third")
	leader := f.Members[0]
	if nodes > 1 {
		leader = awaitLeader(t, f)
	}
	f.Kill()
	survivor = filepath.Join(f.Dir, "survivor")
	must(t, os.Rename(leader.DataDir(), survivor))
	f.Bin = filepath.Join(*current, "ticketingd")
	return f, survivor
}

func expectRecoveredSale(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	control(t, f, http.MethodPost, "queue/resume", "")
	expectAdmissions(t, f, "first", "second", "third")
	if token := acquire(t, connect(t, f), "seat", 1); token < firstRecoveredToken {
		t.Errorf("token %d after the recovery", token)
	}
}

// The members that start empty run the latest release, and so does the command line. In the end all members are rolled back.
// After an earlier release, the members run this tree.
func TestRecoveryOfAClusterOfTheRelease(t *testing.T) {
	needsAtLeast(t, "1.3.0")
	t.Parallel()
	f, survivor := loseReleasedSale(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	holder := f.Members[1]
	_, err := f.RecoverInto(ctx, survivor, holder)
	must(t, err)

	programs := *current
	if isLatest(t) {
		programs = *released
	}
	f.CLI = filepath.Join(programs, "ticketing")
	f.Members[0].Bin = filepath.Join(programs, "ticketingd")
	f.Members[2].Bin = f.Members[0].Bin
	for _, n := range f.Members {
		must(t, n.Start())
	}
	await(t, "the refusal of an empty member's bootstrap", func() bool {
		return strings.Contains(f.At(f.Members[0], timeout, "init").Run().Errors, "recovered state")
	})
	must(t, holder.Stop())

	must(t, f.StartRecovered(ctx, holder, firstRecoveredToken))
	must(t, holder.Stop())
	restart(t, f, holder, programs)
	expectRecoveredSale(t, f)
}

func TestRecoveryOfAStandaloneNodeOfTheRelease(t *testing.T) {
	needsAtLeast(t, "1.1.0")
	t.Parallel()
	f, survivor := loseReleasedSale(t, 1, "PERSIST=all")
	backup := survivor + ".backup"
	run(t, *current, "ticketingd", "backup", survivor, backup)
	_, err := f.RecoverInto(t.Context(), backup, f.Members[0], "--first-token", strconv.Itoa(firstRecoveredToken), "--grace", "0")
	must(t, err)
	start(t, f, *current)
	if isLatest(t) {
		must(t, f.Stop())
		start(t, f, *released)
	}
	expectRecoveredSale(t, f)
}
