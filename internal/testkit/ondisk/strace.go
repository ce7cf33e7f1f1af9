package ondisk

import (
	"bytes"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// traceVariable names strace's output in the process that it traces.
const traceVariable = "TICKETING_TEST_TRACE"

// Trace runs the test t again in a process of its own under strace, and calls test only there. It
// needs no privileges. Where strace is missing or cannot trace, it skips t, but on Linux it fails t
// if the variable CI is set.
//
// A wrapper is a command that runs its further arguments, such as unshare with its flags.
func Trace(t *testing.T, test func(disk *Disk), wrapper ...string) {
	t.Helper()
	if name := os.Getenv(traceVariable); name != "" {
		test(follow(t, name))
		return
	}
	if runtime.GOOS != "linux" {
		t.Skip("needs strace, which exists only on Linux")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if out, err := traced(t, dir, wrapper, "true").CombinedOutput(); err != nil {
		unavailable(t)("needs %s: %v: %s", strings.Join(append([]string{"strace"}, wrapper...), " "), err, out)
	}
	timeout := flag.Lookup("test.timeout").Value.String()
	out, err := traced(t, dir, wrapper, program, "-test.v", "-test.timeout="+timeout, "-test.run="+only(t)).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name()+" ")) {
		t.Errorf("the traced test has not passed (%v):\n%s", err, out)
	}
}

func unavailable(t *testing.T) func(format string, args ...any) {
	if ci := os.Getenv("CI"); ci != "" && ci != "false" {
		return t.Fatalf
	}
	return t.Skipf
}

// traced returns a command whose successful calls strace writes to a file in dir, one per line.
func traced(t *testing.T, dir string, wrapper []string, command ...string) *exec.Cmd {
	trace := filepath.Join(dir, "trace")
	// With a question mark, strace accepts a name that this architecture lacks.
	calls := "trace=?" + strings.Join(slices.Sorted(maps.Keys(forms)), ",?")
	flags := []string{"-f", "--seccomp-bpf", "-qq", "-z", "-y", "-xx", "-s0", "-e", "signal=none", "-e", calls, "-o", trace}
	cmd := exec.CommandContext(t.Context(), "strace", slices.Concat(flags, wrapper, command)...)
	cmd.Env = []string{traceVariable + "=" + trace, "TMPDIR=" + os.TempDir(), "PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}
	return cmd
}

// only returns the value of -test.run that selects t.
func only(t *testing.T) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
}

func follow(t *testing.T, name string) *Disk {
	trace, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = trace.Close() })
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	disk := &Disk{Root: root, t: t, trace: trace}
	disk.Settle()
	return disk
}
