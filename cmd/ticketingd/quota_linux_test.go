package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	process "github.com/ticketing-go/ticketing/bench/daemon"
)

// The group is a folder of plain files in a mount namespace, so that any host can run this.
func TestPollsOnlyWithMoreThanOneCore(t *testing.T) {
	for name, c := range map[string]struct {
		quota, setting string
		polls          bool
	}{
		"half a core":   {"50000", "", false},
		"one core":      {"100000", "", false},
		"one processor": {"-1", "GOMAXPROCS=1", false},
		"more than one": {"150000", "", runtime.NumCPU() > 1},
		"no quota":      {"-1", "", runtime.NumCPU() > 1},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for name, line := range map[string]string{
				"cgroup":            "1:cpu:/",
				"mountinfo":         "30 24 0:26 / " + dir + " rw - cgroup cgroup rw,cpu",
				"cpu.cfs_quota_us":  c.quota,
				"cpu.cfs_period_us": "100000",
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(line+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			env := append(strings.Fields(c.setting), "TICKETINGD_TEST=1")
			node, err := process.StartProduct(process.Options{Prefix: inGroupsOf(t, dir), Bin: os.Args[0], Env: env})
			if err != nil {
				t.Fatal(err)
			}
			if err := node.Stop(); err != nil {
				t.Fatal(err)
			}
			if strings.Contains(node.Log(), "BUSY_POLL has no effect") == c.polls {
				t.Errorf("the node should poll: %v\n%s", c.polls, node.Log())
			}
		})
	}
}

// inGroupsOf returns the start of a command whose process finds its control groups in the files cgroup and mountinfo of dir.
func inGroupsOf(t *testing.T, dir string) []string {
	const script = `for f in cgroup mountinfo; do mount -n --bind "$0/$f" /proc/$$/$f; done; exec "$@"`
	prefix := []string{"unshare", "--map-root-user", "--mount", "sh", "-ec", script, dir}
	out, err := exec.CommandContext(t.Context(), prefix[0], prefix[1:]...).CombinedOutput()
	if err != nil {
		t.Skipf("needs a mount namespace: %v: %s", err, out)
	}
	return prefix
}
