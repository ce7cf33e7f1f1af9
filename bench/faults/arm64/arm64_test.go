//go:build vm

// Package arm64 tests the programs on arm64 with cgroup v2 and four CPUs. It changes the machine's
// cgroups, so run it only through scripts/test-arm64.
package arm64

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	cgroups      = "/sys/fs/cgroup"
	replyTimeout = time.Minute
)

func TestMain(m *testing.M) {
	_, err := os.Stat(cgroups + "/cgroup.controllers")
	if err != nil || runtime.GOARCH != "arm64" || runtime.NumCPU() < 4 {
		fmt.Fprintln(os.Stderr, "these tests need arm64, cgroup v2 and four CPUs; run scripts/test-arm64")
		os.Exit(1)
	}
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type outcome struct {
	Passed  bool
	Verdict string
	Buyers  int
	Served  int
	Events  []struct{ Text string }
}

// drill runs `ticketing drill`, which must serve every buyer and find no violation.
func drill(t *testing.T, flags string) outcome {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "ticketing", strings.Fields("drill --json --die 0 "+flags)...)
	cmd.Stderr = t.Output()
	report, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, report)
	}
	var got outcome
	must(t, json.Unmarshal(report, &got))
	if !got.Passed || got.Served != got.Buyers {
		t.Fatalf("%+v", got)
	}
	t.Log(got.Verdict)
	return got
}

func TestDrill(t *testing.T) {
	drill(t, "--buyers 2000 --connections 16 --sections 4 --arrive burst")
}

// Buyers keep arriving after the leader's death, so only its successor can serve them all.
func TestClusterLosesItsLeader(t *testing.T) {
	got := drill(t, "--buyers 300 --connections 4 --sections 2 --arrive poisson --over 8s --nodes 3 --kill-leader 5s")
	for _, event := range got.Events {
		if event.Text == "Leader killed" {
			return
		}
	}
	t.Errorf("no leader was killed: %+v", got.Events)
}

// startBelowLimit starts a node in a group that has no memory limit, but whose parent has one.
func startBelowLimit(t *testing.T, limit string) *daemon.Process {
	t.Helper()
	const parent = cgroups + "/shop.slice"
	const group = parent + "/ticketingd.service"
	must(t, os.MkdirAll(group, 0o700))
	must(t, os.WriteFile(cgroups+"/cgroup.subtree_control", []byte("+memory"), 0))
	must(t, os.WriteFile(parent+"/cgroup.subtree_control", []byte("+memory"), 0))
	must(t, os.WriteFile(parent+"/memory.max", []byte(limit), 0))
	inGroup := []string{"sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, group}
	node, err := daemon.StartProduct(daemon.Options{Prefix: inGroup, Bin: "ticketingd"})
	must(t, err)
	t.Cleanup(func() {
		node.Kill()
		t.Log(node.Log())
	})
	return node
}

func TestBusyUnderAParentsMemoryLimit(t *testing.T) {
	const (
		fit     = 41_943  // waiters in 80 MiB
		crowd   = 500_000 // enough to exceed that memory, if all were queued
		batch   = 250     // acquires in flight
		seconds = 250     // of each wait and lease
	)
	node := startBelowLimit(t, "80M")
	conn, err := frames.Open(node.Addr, "", nil, replyTimeout)
	must(t, err)
	defer conn.Close()
	_, err = conn.AcquireKey([]byte("hot"), seconds, replyTimeout)
	must(t, err)

	replies := map[frames.Op]int{}
	for first := uint64(1); first <= crowd; first += batch {
		var requests []byte
		for owner := first; owner < first+batch; owner++ {
			requests = frames.AppendTimed(requests, seconds*time.Second, seconds, 0, owner<<32, 0, "hot")
		}
		_, err = conn.Write(requests)
		must(t, err)
		for range batch {
			reply, err := conn.Next(replyTimeout)
			if err != nil {
				t.Fatalf("with %d waiters: %v", replies[frames.Queued], err)
			}
			replies[reply.Op]++
		}
	}
	if replies[frames.Queued] != fit || replies[frames.Busy] != crowd-fit {
		t.Errorf("%d are queued and %d got busy, want %d and %d", replies[frames.Queued], replies[frames.Busy], fit, crowd-fit)
	}
	_, err = conn.AcquireKey([]byte("free"), seconds, replyTimeout)
	must(t, err)
	if !strings.Contains(node.Log(), `mib=80 from=cgroup`) {
		t.Error("the log does not name the limit")
	}
}
