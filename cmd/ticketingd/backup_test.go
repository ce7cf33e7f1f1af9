package main

import (
	"archive/tar"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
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
	err := errors.Join(os.WriteFile(filepath.Join(dir, "identity.json"), nil, 0o600), os.WriteFile(filepath.Join(dir, "acked"), nil, 0o600),
		os.WriteFile(endless, nil, 0o600), os.Truncate(endless, 1<<40))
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
	for deadline := time.Now().Add(realtime.Hang); isEmpty() && time.Now().Before(deadline); {
		<-poll
	}
	err = errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait())
	if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(errs.String(), "signal") || !isEmpty() {
		t.Errorf("got %v and %q, want exit code 1 and an empty directory", err, &errs)
	}
}

func TestSignalEndsARecoveryAndLeavesNothing(t *testing.T) {
	for signal, line := range map[syscall.Signal]string{syscall.SIGTERM: "recover -", syscall.SIGINT: "recover - --to 127.0.0.1:0"} {
		temporary := t.TempDir()
		cmd := daemon(t, []string{"TMPDIR=" + temporary}, strings.Fields(line)...)
		stalled, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(cmd.Start(), tar.NewWriter(stalled).WriteHeader(&tar.Header{Name: "acked", Size: 12})); err != nil {
			t.Fatal(err)
		}
		unpacked := func() []string {
			found, _ := filepath.Glob(temporary + "/*")
			return found
		}
		poll := time.Tick(time.Millisecond)
		for deadline := time.Now().Add(realtime.Hang); unpacked() == nil && time.Now().Before(deadline); {
			<-poll
		}
		err = errors.Join(cmd.Process.Signal(signal), cmd.Wait())
		if cmd.ProcessState.ExitCode() != 1 || unpacked() != nil {
			t.Errorf("%s: got %v and %q, want exit code 1 and no files", line, err, unpacked())
		}
	}
}
