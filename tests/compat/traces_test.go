//go:build compat

package compat

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// modes returns the settings for each kind of data directory.
func modes(t *testing.T) map[string][]string {
	ports, err := daemon.FreePorts(3)
	must(t, err)
	var members []string
	for _, p := range ports {
		members = append(members, daemon.Loopback(p.Client))
	}
	return map[string][]string{
		"tokens": {"BIND=127.0.0.1:0"},
		"all":    {"BIND=127.0.0.1:0", "PERSIST=all"},
		"member": {"BIND=" + members[0], "CLUSTER=" + strings.Join(members, ",")},
	}
}

// startsOn runs a daemon until it listens, kills it, and reports whether it got that far.
func startsOn(t *testing.T, dir string, env []string, command ...string) (started bool, log string) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append([]string{"DATA_DIR=" + dir, "ADMIN_BIND="}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	stderr, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	// The pipe ends only with the daemon, which has then freed its directory.
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		log += lines.Text() + "\n"
		if strings.Contains(lines.Text(), "msg=listening") {
			started = true
			cancel()
		}
	}
	_ = cmd.Wait() // it was killed, or the log has its error
	return started, log
}

// lastWithEmptyLock is the last release whose lock file says nothing about its directory.
const lastWithEmptyLock = "1.18.0"

// TestTracesOfAKilledFirstStart kills the first start of the release at each of its syncs, and starts this tree.
func TestTracesOfAKilledFirstStart(t *testing.T) {
	if !isLatest(t) {
		needsExactly(t, lastWithEmptyLock)
	}
	t.Parallel()
	first, second := filepath.Join(*released, "ticketingd"), filepath.Join(*current, "ticketingd")
	for mode, env := range modes(t) {
		syncs := 0
		for survived := false; !survived; {
			syncs++
			dir := filepath.Join(t.TempDir(), "data")
			inject := fmt.Sprint("--inject=fsync,fdatasync:signal=KILL:when=", syncs)
			survived, _ = startsOn(t, dir, env, "strace", "--follow-forks", "--output=/dev/null", "--trace=fsync,fdatasync", inject, first)
			if started, log := startsOn(t, dir, env, second); !started || syncs > 100 {
				t.Fatalf("%s: after %s was killed at sync %d:\n%s", mode, first, syncs, log)
			}
			must(t, os.RemoveAll(dir))
		}
		if syncs == 1 {
			t.Errorf("%s: %s was never killed", mode, first)
		}
	}
}

// TestTracesSurviveUpgrades opens the release's directory in turns. Then only the lock file is left.
func TestTracesSurviveUpgrades(t *testing.T) {
	needsAtLeast(t, lastWithEmptyLock)
	t.Parallel()
	for _, env := range [][]string{nil, {"PERSIST=all"}} {
		f := startReleased(t, 1, append(env, "GRACE=0")...)
		last := acquire(t, connect(t, f), "seat", 1)
		for i, programs := range turns(t) {
			f.Kill()
			start(t, f, programs)
			token := acquire(t, connect(t, f), fmt.Sprint("seat-", i), 1)
			if token <= last {
				t.Fatalf("%q: token %d after %d, with the daemon in %s", env, token, last, programs)
			}
			last = token
		}
		f.Kill()
		dir := f.Members[0].DataDir()
		must(t, os.Remove(filepath.Join(dir, "single.json")))
		must(t, os.RemoveAll(filepath.Join(dir, "raft")))
		_, log := startsOn(t, dir, append(env, "BIND=127.0.0.1:0"), filepath.Join(*current, "ticketingd"))
		if !strings.Contains(log, "FIRST_TOKEN=auto") {
			t.Errorf("%q: a start with only the lock file logs:\n%s", env, log)
		}
	}
}
