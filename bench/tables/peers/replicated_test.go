package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

func TestRedisGrantsOnlyWithAReplica(t *testing.T) {
	r := newReplicatedRedis(programsWith(t, "redis-server"), slowDisks{})
	grantsOnlyWithAReplica(t, r, func(node int) {
		r.servers[node].stop()
		r.helpers = nil // an ended process has no CPU clock
	})
}

func TestPostgreSQLGrantsOnlyWithAStandby(t *testing.T) {
	program, err := exec.Command("../../../scripts/database", "program", "replica").Output()
	if err != nil {
		t.Skip("needs PostgreSQL: run scripts/test bench-peers")
	}
	p := newReplicatedPostgres(programsWith(t, strings.TrimSpace(string(program))), slowDisks{})
	grantsOnlyWithAReplica(t, p, func(node int) {
		p.servers[node].stop()
		p.helpers = nil // an ended process has no CPU clock
	})
}

// programsWith returns a directory like that of scripts/peers, with one server.
func programsWith(t *testing.T, server string) string {
	t.Helper()
	program, err := exec.LookPath(server)
	if err != nil || runtime.GOOS != "linux" {
		t.Skipf("needs Linux and %s: run scripts/test bench-peers", server)
	}
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // PostgreSQL may run as another user
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Dir(program), filepath.Join(dir, filepath.Base(program)+".bin")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func grantsOnlyWithAReplica(t *testing.T, service pipeliner, stopNode func(int)) {
	stop, err := startPeer(t.Context(), service)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	const clients = 3
	window := 200 * time.Millisecond
	loads := map[string]func() (load.Result, error){
		"own keys":  func() (load.Result, error) { return service.pairs(clients, 1, window) },
		"pipelined": func() (load.Result, error) { return service.pipelinedPairs(1, clients, window) },
		"hot key":   func() (load.Result, error) { return service.handOvers(clients, window) },
	}
	grants := func(name string) (count uint64) {
		// The last requests of one measurement can make the next fail.
		err := await(t.Context(), func() error {
			r, err := loads[name]()
			count = r.Grants
			return err
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return count
	}

	stopNode(1)
	for name := range loads {
		for grants(name) <= 2*clients {
			window *= 2
			if window > time.Minute {
				t.Fatalf("%s: grants have stopped although one replica is left", name)
			}
		}
	}
	stopNode(2)
	for name := range loads {
		if count := grants(name); count > 0 {
			t.Errorf("%s: %d grants without a replica", name, count)
		}
	}
}
