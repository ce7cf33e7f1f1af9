//go:build compat

package compat

import (
	"encoding/binary"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// stadium is more keys than a cluster admits by default.
const stadium = 80_000

// Keys that were locked under a raised MAX_KEYS outlive it: in the snapshot and the backup of members with the default limit, of the
// release and of this tree, and under their leaders.
func TestBackupsAndLeadersKeepKeysAboveTheirLimit(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 3})
	f.Kill()
	f.Env = []string{"MAX_KEYS=100000"}
	start(t, f, *current)
	conn := connect(t, f)
	token := acquire(t, conn, "seat", longLease)
	leader := awaitLeader(t, f)
	must(t, leader.Lock("seat-%d", stadium, time.Now().Add(4*time.Minute)))

	f.Env = nil
	old := f.Members[(leader.Slot+1)%3]
	old.Kill()
	must(t, f.Compact())
	restart(t, f, old, *released)
	expectStadium(t, old)
	old.Bin = ""
	backup := filepath.Join(t.TempDir(), "backup")
	run(t, *released, "ticketingd", "backup", old.DataDir(), backup)

	for _, programs := range []string{*released, *current} {
		f.Kill()
		start(t, f, programs)
		token = expectOnlyNewKeysRefused(t, f, token)
	}
	for _, programs := range []string{*released, *current} {
		f.Bin = filepath.Join(programs, "ticketingd")
		_, err := f.RecoverInto(t.Context(), backup, old)
		must(t, err)
		must(t, f.StartRecovered(t.Context(), old, firstRecoveredToken))
		acquire(t, connect(t, f), "seat-0", 1) // a recovery drops all locks
	}
}

func expectStadium(t *testing.T, n *fleet.Node) {
	t.Helper()
	if keys, err := n.Keys(); err != nil || keys < stadium {
		t.Fatalf("slot %d has %d keys, want %d: %v", n.Slot, keys, stadium, err)
	}
}

// expectOnlyNewKeysRefused renews the key "seat", releases it to a waiter, and returns the waiter's token.
func expectOnlyNewKeysRefused(t *testing.T, f *fleet.Fleet, token uint64) uint64 {
	t.Helper()
	leader := awaitLeader(t, f)
	expectStadium(t, leader)
	conn, err := frames.Open(leader.Addr, "", []byte(f.Token), timeout)
	must(t, err)
	defer conn.Close()

	renewal := binary.BigEndian.AppendUint64([]byte("X"), token)
	_, err = conn.Write(slices.Concat(renewal, []byte{longLease}, []byte("seat\n")))
	must(t, err)
	want := append(renewal, "seat\n"...)
	got := make([]byte, len(want))
	must(t, conn.SetReadDeadline(time.Now().Add(timeout)))
	_, err = io.ReadFull(conn.Conn, got)
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("the renewal got %q, want %q: %v", got, want, err)
	}

	requests := frames.AppendAcquire(nil, 0, 1, 2, "new")
	requests = frames.AppendAcquire(requests, 0, 1, 2, "seat-0")
	requests = frames.AppendAcquire(requests, 60, longLease, token+2, "seat")
	_, err = conn.Write(frames.AppendRelease(requests, token, "seat"))
	must(t, err)
	replies := map[string]uint64{}
	for range 4 {
		reply, err := conn.Next(timeout)
		must(t, err)
		replies[string(reply.Op)+" "+string(reply.Text)] = reply.Token
	}
	if kinds := slices.Sorted(maps.Keys(replies)); !slices.Equal(kinds, []string{"A seat", "B new", "R seat", "T seat-0"}) {
		t.Fatalf("replies %q", kinds)
	}
	return replies["A seat"]
}
