package fleet

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// Requests go first between a snapshot's steps, so a flood of them must not starve it, and with it the compaction of the log.
func TestSnapshotsEndUnderAFloodAndDuringAStop(t *testing.T) {
	slow.Test(t)
	const held = 200_000
	bin, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	for nodes, setting := range map[int]string{1: "PERSIST=all", 3: "ELECTION_MS=3000"} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			f, err := New(Options{Bin: bin, Nodes: nodes, Dir: t.TempDir(), Durable: true, Env: []string{setting, "MAX_KEYS=300000"}})
			must(t, err)
			defer f.Kill()
			must(t, f.Start(t.Context()))
			leader := f.Nodes[0]
			if nodes > 1 {
				leader = f.Leader()
			}
			must(t, leader.Lock("seat-%d", held, time.Now().Add(240*time.Second)))

			endFlood := flood(t, leader)
			defer endFlood()
			eventually(t, "the log is compacted", leader.WatchCompaction())
			eventually(t, "the next snapshot begins", func() bool { return writesSnapshot(leader) })
			must(t, leader.Stop())
			endFlood()

			must(t, leader.Start())
			must(t, f.Ready(compactedWithin))
			eventually(t, "all keys are held again", func() bool {
				keys, _ := leader.Keys()
				return keys >= held
			})
		})
	}
}

// flood keeps several connections busy, so that some request always waits. Each ends with end, or when the node stops.
func flood(t *testing.T, n *Node) (end func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range uint64(4) {
		conn, err := frames.Open(n.Addr, "", []byte(n.fleet.Token), compactedWithin)
		must(t, err)
		all.Go(func() { // ends with end
			defer conn.Close()
			for err == nil && ctx.Err() == nil {
				_, err = conn.CycleFrom(i*frames.CycleKeys, frames.CycleKeys, compactedWithin)
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

func writesSnapshot(n *Node) bool {
	dir := n.DataDir()
	if n.fleet.Options.Nodes == 1 {
		dir = filepath.Join(dir, "raft")
	}
	unfinished, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*.tmp"))
	return len(unfinished) > 0
}

func eventually(t *testing.T, what string, happened func() bool) {
	t.Helper()
	for end := time.Now().Add(compactedWithin); !happened(); <-time.After(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within %v: %s", compactedWithin, what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
