package ondisk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// recorder collects the failures that a Disk reports.
type recorder struct {
	testing.TB
	failures string
}

func (r *recorder) Errorf(format string, args ...any) { r.failures += fmt.Sprintf(format, args...) }

// play makes the system calls of a script, in the working directory.
func play(script string) error {
	var errs []error
	for line := range strings.SplitSeq(script, "; ") {
		words := strings.Fields(line)
		name := words[1]
		switch words[0] {
		case "write":
			errs = append(errs, os.WriteFile(name, []byte(`"a", 1</b>`), 0o600))
		case "mkdir":
			errs = append(errs, os.Mkdir(name, 0o700))
		case "chown":
			errs = append(errs, os.Chown(name, -1, -1))
		case "remove":
			errs = append(errs, os.RemoveAll(name))
		case "rename":
			errs = append(errs, os.Rename(name, words[2]))
		case "link":
			errs = append(errs, os.Link(name, words[2]))
		case "sync":
			file, err := os.Open(name)
			errs = append(errs, err, file.Sync(), file.Close())
		}
	}
	return errors.Join(errs...)
}

func TestAStepFailsExactlyIfAPowerCutCouldUndoIt(t *testing.T) {
	Trace(t, func(disk *Disk) {
		t.Chdir(disk.Root)
		for _, c := range []struct {
			script, fault string
			rule          Rule
		}{
			{script: "write new; sync new; rename new old; sync ."},
			{script: "write new; rename new old; sync old; sync .", fault: `"write new" is not synced before rename old`},
			{script: "write new; sync new; sync .; rename new old", fault: `"rename old" is not synced at the end`},
			{script: "write new; link new other; sync new; sync .", fault: `"write new" is not synced before link other`},
			{script: "write old; sync old"},
			{script: "write old; sync .", fault: `"write old" is not synced`},
			{script: "sync old; write old", fault: `"write old" is not synced`},
			{script: "write old", rule: Unsynced("write o*", "it is a test")},
			{script: "write new", rule: Unsynced("write new", "it is a test"), fault: `"create new" is not synced`},
			{script: `write ä<">\,; sync .`, fault: "is not synced"},
			{script: "chown old; sync .", fault: `"chown old" is not synced`},
			{script: "remove old", fault: `"remove old" is not synced`},
			{script: "write new; remove new"},
			{script: "mkdir new; write new/a; sync new/a; sync new; rename new other; sync ."},
			{script: "mkdir new; write new/a; sync new/a; rename new other; sync .", fault: `"create other/a" is not synced`},
			{script: "write old; sync old; write new; sync new; sync .", rule: SyncedBefore("create new")},
			{script: "write old; write new; sync old; sync new; sync .", rule: SyncedBefore("create new"), fault: "before create new"},
			{script: "sync old", rule: SyncedBefore("create new"), fault: "is missing"},
			{script: "sync old; sync .", rule: InOrder("fsync old", "fsync .")},
			{script: "sync .; sync old", rule: InOrder("fsync old", "fsync ."), fault: "out of order"},
			{script: "sync ..", fault: "synced nothing"},
		} {
			if err := play("remove new; remove other; write old"); err != nil {
				t.Fatal(err)
			}
			disk.Settle()
			reported := &recorder{TB: t}
			disk.t = reported
			disk.Step("step", func() error { return play(c.script) }, c.rule)
			if (c.fault == "") != (reported.failures == "") || !strings.Contains(reported.failures, c.fault) {
				t.Errorf("%s: got %q, want %q", c.script, reported.failures, c.fault)
			}
		}
	})
}

func TestWithoutStraceATestSkipsButFailsInCI(t *testing.T) {
	if _, err := os.Stat("/proc/self/exe"); err != nil {
		t.Skip("needs Linux")
	}
	program, err := filepath.Abs(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	for ci, want := range map[string]string{"": "--- SKIP", "false": "--- SKIP", "true": "--- FAIL"} {
		cmd := exec.CommandContext(t.Context(), program, "-test.v", "-test.run=^TestAStepFails")
		cmd.Env = []string{"CI=" + ci, "PATH=" + t.TempDir(), "TMPDIR=" + t.TempDir(), "GORACE=atexit_sleep_ms=0"}
		out, _ := cmd.CombinedOutput() // the output tells
		if !strings.Contains(string(out), want) || !strings.Contains(string(out), "needs strace") {
			t.Errorf("with CI=%s: want %s and the reason, got:\n%s", ci, want, out)
		}
	}
}

func TestASyncIsHeldAndGetsItsVerdict(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	var seen []string
	err = Intercept(t, func() error { return play("write a; sync a; remove a; sync .") }, func(path string) syscall.Errno {
		entries, _ := os.ReadDir(dir) // a failure shows as no entries
		seen = append(seen, fmt.Sprint(path, " ", len(entries)))
		if path == dir {
			return syscall.ENOSPC
		}
		return 0
	})
	if want := []string{dir + "/a 1", dir + " 0"}; !slices.Equal(seen, want) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %q and %v, want %q and %v", seen, err, want, syscall.ENOSPC)
	}
}

func escaped(text string) string {
	var out strings.Builder
	for _, b := range []byte(text) {
		fmt.Fprintf(&out, `\x%02x`, b)
	}
	return out.String()
}

func FuzzParse(f *testing.F) {
	f.Add(`7 fsync(3<\x2f\x61>) = 0`, "a")
	f.Add(`7 openat(AT_FDCWD, "\x2f\x61", O_RDWR|O_CREAT|O_TRUNC, 0600) = 3<\x2f\x61>`, `", 1<) = 0`)
	f.Add(`7 write(3<\x2f\x61>(deleted), ""..., 1) = 1`, "../\n")
	f.Add(`7 renameat(3) = 0`, "O_CREAT")
	f.Fuzz(func(t *testing.T, line, name string) {
		calls, _ := parse(line) // it may be rejected, but must not panic
		new(cache).check(calls, nil)

		name = "/" + name + "."
		calls, err := parse(fmt.Sprintf(`7 renameat(3<%s>, "%s", AT_FDCWD, "%s") = 0`, escaped("/d"), escaped("x"+name), escaped(name)))
		want := call{op: "rename", path: filepath.Clean(name), from: filepath.Clean("/d/x" + name)}
		if err != nil || len(calls) != 1 || calls[0] != want {
			t.Errorf("got %#v, %v; want %#v", calls, err, want)
		}
	})
}
