//go:build compat

package compat

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	timeout   = 2 * time.Minute
	longLease = 250 // seconds
)

func TestStandaloneTokensKeepGrowing(t *testing.T) {
	t.Parallel()
	f := startReleased(t, 1)
	last := acquire(t, connect(t, f), "seat", 1)
	for _, programs := range turns(t) {
		f.Kill()
		start(t, f, programs)
		token := acquire(t, connect(t, f), "seat", 1)
		if token <= last {
			t.Fatalf("token %d after %d, with the daemon in %s", token, last, programs)
		}
		last = token
	}
}

func TestClusterKeepsHoldersFromSnapshotAndLog(t *testing.T) {
	t.Parallel()
	f := startReleased(t, 3)
	conn := connect(t, f)
	held := map[string]uint64{"in-snapshot": acquire(t, conn, "in-snapshot", longLease)}
	awaitSnapshots(t, f)
	held["in-log"] = acquire(t, conn, "in-log", longLease)
	run(t, *current, "ticketingd", "backup", f.Members[0].DataDir(), t.TempDir()+"/backup")

	f.Kill()
	start(t, f, *current)
	conn = connect(t, f)
	for key, token := range held {
		if second, err := conn.AcquireKey([]byte(key), 1, timeout); err == nil {
			t.Fatalf("%s is held by token %d, and was granted to %d", key, token, second)
		}
		must(t, conn.ReleaseKey([]byte(key), token, timeout))
		if next := acquire(t, conn, key, 1); next <= held["in-log"] {
			t.Errorf("token %d after %d", next, held["in-log"])
		}
	}
}

// The release's file is old enough for this version to begin another. The latest release reads both too.
func TestAuditLogContinues(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := startReleased(t, 1, "AUDIT_DIR="+dir, "AUDIT_DAYS=90")
	const lease = 5 // seconds; it outlasts a stall, and the older daemons leave a grace period of this length
	cycle := func(key string) {
		conn := connect(t, f)
		must(t, conn.ReleaseKey([]byte(key), acquire(t, conn, key, lease), timeout))
		must(t, f.Stop())
	}
	cycle("old-seat")
	files, err := filepath.Glob(filepath.Join(dir, "audit-*.jsonl"))
	must(t, err)
	for _, path := range files {
		must(t, os.Rename(path, filepath.Join(dir, "audit-20200101T000000.000000.jsonl")))
	}
	start(t, f, *current)
	cycle("new-seat")

	want := map[string]int{"new-seat": 2}
	if isAtLeast(t, "1.0.0") { // the first release has no audit log
		want["old-seat"] = 2
	}
	if isLatest(t) {
		read := run(t, *released, "ticketing", "audit", dir)
		if !strings.Contains(read, " in 2 files") || strings.Count(read, "new-seat") != 2 {
			t.Errorf("the release reads:\n%s", read)
		}
	}
	events := run(t, *current, "ticketing", "audit", dir)
	for key, n := range want {
		if strings.Count(events, key) != n {
			t.Errorf("want the grant and the release of %s in:\n%s", key, events)
		}
	}
}

func startReleased(t *testing.T, nodes int, env ...string) *fleet.Fleet {
	return startFleet(t, fleet.Options{Nodes: nodes, Env: env})
}

// startFleet starts the released daemons with data directories.
func startFleet(t *testing.T, o fleet.Options) *fleet.Fleet {
	o.Dir, o.Durable, o.Election = t.TempDir(), true, 2*time.Second
	f, err := fleet.New(o)
	must(t, err)
	t.Cleanup(f.Kill)
	start(t, f, *released)
	return f
}

func start(t *testing.T, f *fleet.Fleet, programs string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	f.Bin, f.CLI = filepath.Join(programs, "ticketingd"), filepath.Join(programs, "ticketing")
	must(t, f.Start(ctx))
}

// connect returns a connection to the node that grants locks.
func connect(t *testing.T, f *fleet.Fleet) *frames.Conn {
	t.Helper()
	retry := time.Tick(20 * time.Millisecond)
	for i, deadline := 0, time.Now().Add(timeout); time.Now().Before(deadline); i++ {
		conn, err := frames.Open(f.Members[i%len(f.Members)].Addr, "", []byte(f.Token), timeout)
		must(t, err)
		if _, err := conn.AcquireKey(fmt.Append(nil, "probe-", i), 1, timeout); err == nil {
			t.Cleanup(func() { conn.Close() })
			return conn
		}
		conn.Close()
		<-retry
	}
	t.Fatal("no node grants locks")
	return nil
}

func acquire(t *testing.T, conn *frames.Conn, key string, lease uint8) uint64 {
	t.Helper()
	token, err := conn.AcquireKey([]byte(key), lease, timeout)
	must(t, err)
	return token
}

// awaitSnapshots fills the log until every member has written a snapshot.
func awaitSnapshots(t *testing.T, f *fleet.Fleet) {
	conn := connect(t, f)
	for deadline := time.Now().Add(timeout); membersWithSnapshot(t, f) < len(f.Members); {
		if time.Now().After(deadline) {
			t.Fatal("the released daemons wrote no snapshot")
		}
		if err := conn.Cycle(250, timeout); err != nil { // the load may cause an election
			t.Log(err)
			conn = connect(t, f)
		}
	}
}

func membersWithSnapshot(t *testing.T, f *fleet.Fleet) int {
	pattern := "data-*/snapshots/*[0-9]/state.bin"
	if len(f.Members) == 1 {
		pattern = "data-*/raft/snapshots/*[0-9]/state.bin"
	}
	found, err := fs.Glob(os.DirFS(f.Dir), pattern)
	must(t, err)
	members := map[string]bool{}
	for _, file := range found {
		member, _, _ := strings.Cut(file, "/")
		members[member] = true
	}
	return len(members)
}

func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), filepath.Join(dir, program), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, args, err, out)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
