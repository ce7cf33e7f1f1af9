// Package paper is how measurements are written down: medians with their spread, the head that says where and how they were taken, and
// the place in a document where they stand. It refuses to know what was measured. Every function may be called from any goroutine.
package paper

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
)

// Median is the middle value; of an even number the mean of the middle two. There must be one.
func Median(values []float64) float64 {
	s := slices.Sorted(slices.Values(values))
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}

// Spread is the median with the lowest and the highest value.
func Spread(values []float64, digits int) string {
	if len(values) == 0 {
		return "–"
	}
	return fmt.Sprintf("%.*f (%.*f–%.*f)", digits, Median(values), digits, slices.Min(values), digits, slices.Max(values))
}

// Head returns a one-line paragraph with the command, machine, commit and date of a measurement.
func Head(command string, started time.Time) string {
	state := "load " + Load()
	if idle.Confirmed() {
		state = "idle at the start"
	}
	return fmt.Sprintf("`%s`: %s, %s; version %s, commit %s, %s, %s.\n\n", command,
		machine(), state, version(), commit(), runtime.Version(), started.UTC().Format(time.DateOnly))
}

// Caption is Head with the number of runs.
func Caption(command string, started time.Time, runs int) string {
	count := fmt.Sprintf("median of %d runs", runs)
	if runs == 1 {
		count = "1 run"
	}
	return strings.TrimSuffix(Head(command, started), ".\n\n") + "; " + count + ".\n\n"
}

// loadAtStart is the machine's load when the program began: its own is not in it.
var loadAtStart = loadAverage()

// Load is the number of processes that wanted to run, on average over the minute before this one began.
func Load() string { return loadAtStart }

func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	first, _, _ := strings.Cut(string(text), " ")
	return first
}

func firstOf(file, field string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return "unknown processor"
	}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == field {
			return strings.TrimSpace(value)
		}
	}
	return "unknown processor"
}

func kernel() string {
	out, err := exec.Command("uname", "-sr").Output()
	if err != nil {
		return "unknown kernel"
	}
	return string(bytes.TrimSpace(out))
}

// version is read from the source, because the modules of the benchmarks do not import the server.
func version() string {
	source, _ := exec.Command("git", "show", "HEAD:internal/settings/version.go").Output()
	_, rest, found := strings.Cut(string(source), `sourceVersion = "`)
	if !found {
		return "unknown"
	}
	number, _, _ := strings.Cut(rest, `"`)
	return number
}

func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--abbrev=12").Output()
	if err != nil {
		return "unknown"
	}
	// The tables and pictures of one measurement must not make the next one's commit dirty.
	if exec.Command("git", "diff", "--quiet", "HEAD", "--", ":/", ":(top,exclude)*.md", ":(top,exclude)docs/*.svg").Run() != nil {
		return string(bytes.TrimSpace(out)) + "-dirty"
	}
	return string(bytes.TrimSpace(out))
}

// ErrNoMarks says that a document has no place of that name.
var ErrNoMarks = errors.New("no marks for the figures")

// Replace puts text into the place of that name in a document: between <!-- NAME --> and <!-- end of NAME -->.
// A caption leaves out the machine if the document has stated it above, as "MACHINE, with GO-VERSION."
func Replace(file, name, text string) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	begin, end := "<!-- "+name+" -->", "<!-- end of "+name+" -->"
	before, rest, ok := strings.Cut(string(old), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		return fmt.Errorf("%s: %s: %w", file, name, ErrNoMarks)
	}
	text = withoutUsualMachine(text, before)
	return os.WriteFile(file, []byte(before+begin+"\n"+text+end+after), 0o644)
}
