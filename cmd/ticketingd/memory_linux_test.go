package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	process "github.com/ticketing-go/ticketing/bench/daemon"
)

// The groups are plain files in a mount namespace, so that a host with cgroup v1 can run this.
// bench/faults/arm64 uses real ones.
func TestFindsTheMemoryLimitOfAParentGroup(t *testing.T) {
	const group = "/shop.slice/pod:cri-containerd:1"
	dir := t.TempDir()
	if err := os.MkdirAll(dir+group, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, line := range map[string]string{
		"cgroup":                "0::" + group,
		"mountinfo":             "30 24 0:26 / " + dir + " rw - cgroup2 cgroup2 rw",
		"shop.slice/memory.max": fmt.Sprint(256 << 20),
		group + "/memory.max":   "max",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node, err := process.StartProduct(process.Options{Prefix: inGroupsOf(t, dir), Bin: os.Args[0], Env: []string{"TICKETINGD_TEST=1"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Stop(); err != nil {
		t.Fatal(err)
	}
	const want = `mib=256 from=cgroup max_resumable_waiters=503316`
	if !strings.Contains(node.Log(), want) {
		t.Errorf("the log lacks %s:\n%s", want, node.Log())
	}
}
