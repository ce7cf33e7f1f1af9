package audit

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestTheLogGoesOnWithoutItsFile(t *testing.T) {
	for name, displace := range map[string]func(path string) error{
		"deleted":   os.Remove,
		"moved":     func(path string) error { return os.Rename(path, path+".1") },
		"replaced":  func(path string) error { return errors.Join(os.Remove(path), os.WriteFile(path, nil, 0o600)) },
		"truncated": func(path string) error { return os.Truncate(path, 0) },
		"directory": func(path string) error { return os.RemoveAll(filepath.Dir(filepath.Dir(path))) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "logs", "audit")
			must(t, os.MkdirAll(dir, 0o700))
			var logged strings.Builder
			l := openKeeping(t, dir)
			l.log = slog.New(slog.NewTextHandler(&logged, nil))
			grant(1, "a")(l)
			l.write()
			must(t, displace(l.file.Name()))
			for token := range uint64(2) {
				grant(token+2, keyOf(token))(l)
				l.write()
				l.sync()
			}
			report, events := check(t, Filter{}, dir)
			if !slices.Equal(events, []string{"grant 2", "grant 3"}) || strings.Count(logged.String(), "level=") != 1 {
				t.Errorf("the log has %q, after the warnings %q", events, &logged)
			}
			if !slices.Equal(report.BeginsAt, []uint64{2}) {
				t.Errorf("the files are said to begin at %v, want token 2", report.BeginsAt)
			}
			if gaps := l.Stats().Gaps; int(gaps) != len(report.Unproven) || (gaps == 1) != (name == "truncated") {
				t.Errorf("%d gaps are counted, and %q reported", gaps, report.Unproven)
			}
		})
	}
}

func TestARotationDoesNotHideADeletion(t *testing.T) {
	for name, makeDue := range map[string]func(*Log){
		"by age":  func(l *Log) { l.keep, l.begun = time.Hour, l.begun.Add(-time.Hour) },
		"by size": func(l *Log) { l.maxSize = 0 },
	} {
		var logged strings.Builder
		l := openKeeping(t, t.TempDir())
		l.log = slog.New(slog.NewTextHandler(&logged, nil))
		grant(1, "a")(l)
		l.write()
		must(t, os.Remove(l.file.Name()))
		makeDue(l)
		grant(2, "b")(l)
		l.write()
		if strings.Count(logged.String(), "moved or deleted") != 1 {
			t.Errorf("%s: want one warning, got %q", name, &logged)
		}
	}
}

// The file had lost its name just after a write, and has it back when the lines are put again.
func TestLinesThatArePutAgainTakeANewFile(t *testing.T) {
	dir := t.TempDir()
	l := openKeeping(t, dir)
	grant(1, "a")(l)
	l.write()
	size := l.size
	grant(2, "b")(l)
	l.write()
	content, err := os.ReadFile(l.file.Name())
	must(t, err)
	l.size = size
	l.put(content[size:], true)
	if report := readRotated(t, dir); len(report.Faults) > 0 || len(report.BeginsAt) > 0 || len(Files(dir)) != 2 {
		t.Errorf("want two files without a fault, got %q and %q", Files(dir), report.Faults)
	}
}

// Without a gap, the check would take the lost release for two holders.
func TestATruncationThatLosesOnlyAReleaseIsReported(t *testing.T) {
	dir := t.TempDir()
	l := openKeeping(t, dir)
	grant(1, "a")(l)
	l.write()
	copied, err := os.ReadFile(l.file.Name())
	end(1, 2, locktable.ByRelease, "a")(l)
	l.write()
	must(t, err, os.Truncate(l.file.Name(), int64(len(copied))))
	grant(2, "a")(l)
	l.write()
	if report, _ := check(t, Filter{}, dir); len(report.Faults) > 0 || len(report.Unproven) != 1 {
		t.Errorf("faults %q and gaps %q, want only a gap", report.Faults, report.Unproven)
	}
}

// logrotate returns a function that makes the real program rotate every audit file in dir.
func logrotate(t *testing.T, dir, directives string) func() error {
	program, err := exec.LookPath("logrotate")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/logrotate")
	}
	if err != nil {
		t.Skip("needs logrotate")
	}
	config := filepath.Join(t.TempDir(), "config")
	text := fmt.Sprintf("\"%s/*.jsonl\" {\nrotate 100\nmissingok\nnotifempty\n%s\n}\n", dir, strings.ReplaceAll(directives, " ", "\n"))
	must(t, os.Chmod(dir, 0o700), os.WriteFile(config, []byte(text), 0o600))
	return func() error {
		cmd := exec.CommandContext(t.Context(), program, "--force", "--state", config+".state", config)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("logrotate: %w: %s", err, out)
		}
		return nil
	}
}

// readRotated decompresses the files in dir, and verifies them all.
func readRotated(t *testing.T, dir string) Report {
	compressed, err := filepath.Glob(filepath.Join(dir, "*.gz"))
	must(t, err)
	for _, path := range compressed {
		must(t, exec.CommandContext(t.Context(), "gzip", "-d", path).Run())
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	must(t, err)
	report, err := Read(paths, Filter{}, func(*Event) error { return nil })
	must(t, err)
	return report
}

func TestLogrotateBetweenWritesLosesNothing(t *testing.T) {
	const rounds = 4
	for _, directives := range []string{"nocreate", "create", "create compress", "copytruncate", "copytruncate compress"} {
		t.Run(directives, func(t *testing.T) {
			dir := t.TempDir()
			rotate := logrotate(t, dir, directives)
			l, err := Open(dir, 0, func() string { return "cluster c" }, slog.New(slog.DiscardHandler))
			must(t, err)
			for token := uint64(1); token <= rounds; token++ {
				grant(token, "a")(l)
				end(token, token+1, locktable.ByRelease, "a")(l)
				must(t, l.Sync(t.Context()), rotate())
			}
			must(t, l.Close(t.Context()))

			wantGaps := 0
			if strings.Contains(directives, "copytruncate") {
				wantGaps = rounds - 1
			}
			report := readRotated(t, dir)
			if report.Files != rounds || report.Grants != rounds || report.Ends != rounds || len(report.Faults) > 0 || len(report.Unproven) != wantGaps {
				t.Errorf("got %+v, want %d files, grants and ends, and %d gaps", report, rounds, wantGaps)
			}
			if directives == "nocreate" && len(report.Truncated) > 0 {
				t.Errorf("the check lists %q", report.Truncated)
			}
		})
	}
}

// sellDuring writes grants and their releases without a pause while rotate runs, and returns their number.
func sellDuring(t *testing.T, l *Log, rotations int, rotate func() error) (tokens uint64) {
	sell := func() {
		tokens++
		grant(tokens, "a")(l)
		l.write()
		end(tokens, tokens+1, locktable.ByRelease, "a")(l)
		l.write()
		l.dirty = false // saves the time of a sync
	}
	for range rotations {
		sell()
		rotated := make(chan error, 1) // the result waits for the loop

		go func() { rotated <- rotate() }() // ends with the rotation
		for sold := 0; sold < 1000 && len(rotated) == 0; sold++ {
			sell()
		}
		must(t, <-rotated)
	}
	sell()
	return tokens
}

// These rotations are much faster than logrotate's, so some fall between the check of the file and the write.
func TestARotationMayOvertakeAWrite(t *testing.T) {
	for _, truncates := range []bool{false, true} {
		dir, copies := t.TempDir(), t.TempDir()
		rotate := func() error {
			files := Files(dir)
			path := files[len(files)-1]
			file, err := os.Open(path)
			if err == nil && !truncates {
				err = os.Remove(path)
			}
			content, readErr := io.ReadAll(file)
			if truncates {
				err = errors.Join(err, os.Truncate(path, 0))
			}
			return errors.Join(err, readErr, file.Close(), os.WriteFile(filepath.Join(copies, filepath.Base(path)), content, 0o600))
		}
		tokens := sellDuring(t, openKeeping(t, dir), 50, rotate)
		report, err := Read(append(Files(copies), Files(dir)...), Filter{}, func(*Event) error { return nil })
		complete := report.Grants == int(tokens) && report.Ends == int(tokens)
		if err != nil || len(report.Faults) > 0 || (!truncates && !complete) {
			t.Errorf("truncates: %v; after %d grants: %+v, %v", truncates, tokens, report, err)
		}
	}
}

func TestLogrotateDuringWritesLosesNothingInSilence(t *testing.T) {
	const rotations = 5
	for _, directives := range []string{"create", "create compress", "copytruncate"} {
		t.Run(directives, func(t *testing.T) {
			dir := t.TempDir()
			rotate := logrotate(t, dir, directives)
			tokens := sellDuring(t, openKeeping(t, dir), rotations, rotate)
			report := readRotated(t, dir)
			complete := report.Grants == int(tokens) && report.Ends == int(tokens)
			mayLose := directives == "copytruncate" && len(report.Unproven) > 0
			if len(report.Faults) > 0 || (!complete && !mayLose) {
				t.Errorf("after %d grants: %+v", tokens, report)
			}
		})
	}
}
