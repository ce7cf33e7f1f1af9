package cli

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// processesOf returns those that run the program with dir in an argument.
func processesOf(program, dir string) (pids []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		line, _ := os.ReadFile(path) // it is empty once the process has ended
		if strings.HasPrefix(string(line), program+"\x00") && strings.Contains(string(line), dir) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			pids = append(pids, pid)
		}
	}
	return pids
}

func TestGateTendsAServerBehindAScript(t *testing.T) {
	t.Parallel()
	const sidecar = `tail -f "$0" >&2 &` + "\n"
	for name, script := range map[string]string{
		"without exec":          `SERVER "$@"`,
		"beside a sidecar":      sidecar + `exec SERVER "$@"`,
		"outliving its server":  sidecar + `SERVER "$@" &` + "\nwait",
		"with a log of its own": `SERVER "$@" >>"$0.log" 2>&1`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, program := t.TempDir(), productPath(t)
			wrapper := filepath.Join(dir, "wrapper")
			text := "#!/bin/sh\n" + strings.ReplaceAll(script, "SERVER", program) + "\n"
			// A process that another test forks meanwhile would keep the script open for writing.
			syscall.ForkLock.RLock()
			err := os.WriteFile(wrapper, []byte(text), 0o700)
			syscall.ForkLock.RUnlock()
			if err != nil {
				t.Fatal(err)
			}
			awaitNothingLeft := func(after string) {
				t.Helper()
				eventually(t, "nothing is left after "+after, realtime.Hang, func() bool {
					return len(processesOf(program, dir))+len(processesOf("tail", dir)) == 0
				})
			}
			args := ownServerArgs(t) + " --data-dir " + dir + "/sale --ticketingd " + wrapper

			g := startGate(t, args)
			g.operate("paused", "semaphore pause door")
			if err := syscall.Kill(processesOf(program, dir)[0], syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			g.awaitLog("ticketingd has exited")
			awaitPlace(t, g.join(), "paused")
			g.Kill()
			awaitNothingLeft("a kill")

			g = startGate(t, args)
			awaitPlace(t, g.join(), "paused")
			g.stop()
			awaitNothingLeft("a stop")
		})
	}
}
