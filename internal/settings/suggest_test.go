package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestSynonymsLeadToTheRightFlag(t *testing.T) {
	for line, want := range map[string]string{
		"--port 5225":      "did you mean --bind? It takes host[:port]",
		"--http-port 5290": "did you mean --http-bind?",
		"--admin :5280":    "did you mean --admin-bind?",
		"--join a:1":       "did you mean --cluster?",
		"--data x":         "did you mean --data-dir?",
		"version":          "did you mean --version?",
		"init":             "did you mean ticketing init",
		"start":            "starts without a command",
		"my.conf":          "--config FILE",
	} {
		_, _, err := Load(strings.Fields(line), nil)
		if ExitCode(err) != ExitSetting || !strings.Contains(err.Error(), want) {
			t.Errorf("ticketingd %s: %v; want %q", line, err, want)
		}
	}
	if got := unknownKey("port", "PORT"); !strings.Contains(got, "did you mean bind?") {
		t.Errorf("port in a file: %s", got)
	}
}

func TestSynonymsAreNoSettings(t *testing.T) {
	for setting, names := range synonyms {
		isSetting := func(name string) bool { return rowByName(name) != nil }
		if !isSetting(setting) || slices.ContainsFunc(names, isSetting) {
			t.Errorf("%s: %q", setting, names)
		}
	}
}

func TestTheReportHasNoGraceWithoutADataDirectory(t *testing.T) {
	for args, want := range map[string]string{
		"--data-dir off":            "0  (default)",
		"--grace 5":                 "5  (--grace)",
		"--data-dir " + t.TempDir(): "longest lease that may still be running  (default)",
	} {
		s, _ := mustLoad(t, strings.Fields("--check-config "+args))
		line := s.Report[slices.IndexFunc(s.Report, func(line string) bool { return strings.HasPrefix(line, "GRACE ") })]
		if !strings.HasSuffix(line, " "+want) {
			t.Errorf("%q: %q, want %q", args, line, want)
		}
	}
}
