package conformance

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestADeletedLockFileAdmitsNoSecondDaemonUntilTheFirstHasEnded(t *testing.T) {
	t.Parallel()
	for _, persist := range []string{"PERSIST=tokens", "PERSIST=all"} {
		dir := t.TempDir()
		env := []string{"DATA_DIR=" + dir, persist, "GRACE=0"}
		first := spawn(t, env...)
		if err := os.Remove(filepath.Join(dir, "lock")); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), realtime.Hang)
		second := exec.CommandContext(ctx, daemonPath(t))
		_, second.Env = environment(t, env)
		out, _ := second.CombinedOutput()
		cancel()
		if code := second.ProcessState.ExitCode(); code != 1 || !strings.Contains(string(out), "in use by another process") {
			t.Fatalf("%s: the second daemon exits with %d: %s", persist, code, out)
		}

		last := first.dial(t, "v1").grant(1, 0, 250, "seat-1")
		first.crash(t)
		if next := spawn(t, env...).dial(t, "v1").grant(1, 0, 250, "seat-2"); next <= last {
			t.Errorf("%s: token %d after %d", persist, next, last)
		}
	}
}
