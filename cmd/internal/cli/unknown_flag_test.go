package cli

import (
	"strings"
	"testing"
)

func TestUnknownFlagIsNamedAsTyped(t *testing.T) {
	for line, want := range map[string]string{
		"-version":               "unknown flag -version: did you mean --version?",
		"members remove 1 -help": "unknown flag -help: did you mean --help?",
		"members --json -json":   "unknown flag -json: did you mean --json?",
	} {
		code, _, errs := console{}.run(strings.Fields(line)...)
		if code != exitUsage || !strings.Contains(errs, want) {
			t.Errorf("ticketing %s: exit code %d, %q; want %q", line, code, errs, want)
		}
	}
}
