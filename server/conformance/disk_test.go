package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/late"
)

// A disk that hangs stops the grants that need it, and nothing else: those that it keeps already, the answers that change
// nothing, the admin pages, and a stop in time.
func TestHungDisk(t *testing.T) {
	t.Parallel()
	strace, err := exec.LookPath("strace")
	if err != nil {
		t.Skip("needs strace, which makes fsync hang")
	}
	if _, err := os.Stat("/proc/self"); err != nil {
		t.Skip("needs /proc")
	}
	scope, _ := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope")
	if len(scope) > 0 && scope[0] != '0' && os.Geteuid() != 0 {
		t.Skip("this system lets only root trace a running process")
	}
	d := spawn(t, "DATA_DIR="+t.TempDir(), "GRACE=0")
	c := d.dial(t, "v1")
	c.grant(1, 200, 200, "kept")
	hang := exec.Command(strace, "-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync", "-e", "inject=fsync:delay_enter=120000000",
		"-p", strconv.Itoa(d.cmd.Process.Pid))
	if err := hang.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = hang.Process.Kill() // it ends with the daemon
		_ = hang.Wait()
	})
	eventually(t, answerLimit, "strace has every thread", d.traced)
	c.grant(2, 200, 200, "too")
	c.send(c.wire.AppendAcquire(nil, 3, 200, 250, []byte("longer")))
	c.send(c.wire.AppendAcquire(nil, 4, 0, 200, []byte("kept")))
	c.want(refused("v1", 'T', 4, "kept"))
	eventually(t, answerLimit, "/readyz says why", func() bool {
		code, text := d.page("/readyz")
		return code == 503 && strings.Contains(text, "data directory")
	})
	if code, _ := d.page("/metrics"); code != 200 {
		t.Errorf("/metrics: %d", code)
	}
	eventually(t, answerLimit, "a line in the log", func() bool { return d.logged("level=WARN", "data directory is not responding") })
	t.Cleanup(late.Include(d.cmd.Process.Pid))
	begin := time.Now()
	d.signal(t, syscall.SIGTERM)
	eventually(t, answerLimit, "the last word", func() bool { return d.logged("level=WARN", "stays locked") })
	wantTook(t, begin, 0, 5*time.Second)
	_ = hang.Process.Kill() // the system keeps a process whose threads are traced
	if code := d.exits(t, 5*time.Second); code != 0 {
		t.Errorf("the exit code is %d, want 0: %s", code, d.log.String())
	}
}

// traced says whether all threads of the process are traced.
func (c *child) traced() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", c.cmd.Process.Pid))
	for _, name := range threads {
		if status, err := os.ReadFile(name); err != nil || strings.Contains(string(status), "TracerPid:\t0\n") {
			return false
		}
	}
	return len(threads) > 0
}
