//go:build compat

package compat

import (
	"context"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// This tree recovers the release's backup of a standalone node, and the latest release recovers this tree's.
func TestBackupOfANode(t *testing.T) {
	needsAtLeast(t, "1.6.0")
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 1, Env: []string{"PERSIST=all"}})
	first := uint64(firstRecoveredToken)
	directions := [][2]string{{*released, *current}}
	if isLatest(t) {
		directions = append(directions, [2]string{*current, *released})
	}
	for _, turn := range directions {
		backup := filepath.Join(t.TempDir(), "backup")
		run(t, turn[0], "ticketingd", "backup", f.Members[0].DataDir(), backup)
		f.Bin = filepath.Join(turn[1], "ticketingd")
		_, err := f.RecoverInto(t.Context(), backup, f.Members[0], "--first-token", strconv.FormatUint(first, 10), "--grace", "0")
		must(t, err)
		start(t, f, turn[1])
		if token := acquire(t, connect(t, f), "seat", 1); token < first {
			t.Errorf("token %d after a recovery with %d", token, first)
		}
		first += 1 << 30
	}
}

// The release's backup of a gate is recovered whole, and the latest release also serves the result. It refuses this tree's backup.
func TestBackupOfAGate(t *testing.T) {
	needsAtLeast(t, "1.6.0")
	t.Parallel()
	shop := httptest.NewServer(gatetest.NewShop())
	defer shop.Close()
	flagsFor := func(dir string) []string { return []string{"--shop", shop.URL, "--capacity", "0", "--data-dir", dir} }
	dir, backups := t.TempDir(), t.TempDir()
	gate, room := startGate(t, *released, flagsFor(dir)...)
	b := &gatetest.Browser{T: t, URL: room}
	await(t, "a place", func() bool { return b.Visit("/").Place().State != "outage" })
	id := awaitPlace(t, b, "waiting").ID
	run(t, *released, "ticketingd", "backup", dir, backups+"/released")
	run(t, *current, "ticketingd", "backup", dir, backups+"/current")
	must(t, gate.Stop())

	gates := []string{*current}
	if isLatest(t) {
		gates = append(gates, *released)
	}
	for _, programs := range gates {
		recovered := t.TempDir()
		run(t, *current, "ticketingd", "recover", backups+"/released", recovered)
		gate, b.URL = startGate(t, programs, flagsFor(recovered)...)
		if place := awaitPlace(t, b, "paused"); place.ID != id || place.Ended != "" {
			t.Errorf("with the gate in %s, the place %s has become %+v", programs, id, place)
		}
		must(t, gate.Stop())
	}
	if !isLatest(t) {
		return
	}

	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	args := append([]string{"gate", "--listen", "127.0.0.1:0"}, flagsFor(backups+"/current")...)
	said, err := exec.CommandContext(ctx, filepath.Join(*released, "ticketing"), args...).CombinedOutput()
	if ctx.Err() != nil || err == nil || !strings.Contains(string(said), "ticketingd recover") {
		t.Errorf("the release's gate did not refuse the backup: %v: %s", err, said)
	}
}
