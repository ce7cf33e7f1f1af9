package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestBackupExitCodes(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]int{"backup --help": 0, "backup missing new": 1, "backup": 2, "backup a": 2, "backup a b c": 2} {
		var out strings.Builder
		if code := run(strings.Fields(line), nil, &out, &out); code != want || !strings.Contains(out.String(), "backup") {
			t.Errorf("%s: exit code %d, want %d: %s", line, code, want, &out)
		}
	}
}

func TestSignalEndsABackupAndLeavesNothing(t *testing.T) {
	dir, parent := t.TempDir(), t.TempDir()
	endless := filepath.Join(dir, "sparse")
	err := errors.Join(os.WriteFile(filepath.Join(dir, "acked"), nil, 0o600), os.WriteFile(endless, nil, 0o600), os.Truncate(endless, 1<<40))
	if err != nil {
		t.Fatal(err)
	}
	isEmpty := func() bool {
		entries, err := os.ReadDir(parent)
		return err == nil && len(entries) == 0
	}
	cmd := daemon(t, nil, "backup", dir, filepath.Join(parent, "new"))
	var errs strings.Builder
	cmd.Stderr = &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	poll := time.Tick(time.Millisecond)
	for deadline := time.Now().Add(time.Minute); isEmpty() && time.Now().Before(deadline); {
		<-poll
	}
	err = errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait())
	if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(errs.String(), "signal") || !isEmpty() {
		t.Errorf("got %v and %q, want exit code 1 and an empty directory", err, &errs)
	}
}
