package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

type story = []func(locktable.Witness)

func resumes(found, first locktable.Token) func(locktable.Witness) {
	return func(w locktable.Witness) { w.(*Log).Resumes(found, first) }
}

func skipped(from, next locktable.Token) func(locktable.Witness) {
	return func(w locktable.Witness) { w.(*Log).Skipped(from, next) }
}

func restarted(next locktable.Token) func(locktable.Witness) {
	return func(w locktable.Witness) { w.(*Log).Restarted(next) }
}

// Each start replays the log, and then raises the counter.
func TestSkippedTokensAreNoGap(t *testing.T) {
	dir := t.TempDir()
	log := story{grant(1, "a"), grant(2, "b")}
	writeIn(t, dir, "node n", log...)
	for _, start := range []story{
		{resumes(3, 100), skipped(3, 100)},
		{resumes(100, 200), skipped(100, 200), end(1, 200, locktable.ByRelease, "a"), grant(200, "a")},
		{resumes(201, 300), skipped(201, 300), grant(300, "c")},
	} {
		if logged := writeIn(t, dir, "node n", slices.Concat(log, start)...); logged != "" {
			t.Errorf("a restart logs %s", logged)
		}
		log = append(log, start[1:]...)
	}
	if r, _ := check(t, Filter{}, dir); r.Grants != 4 || r.Ends != 1 || len(r.Faults)+len(r.Unproven) > 0 {
		t.Errorf("%+v", r)
	}
	writeIn(t, dir, "node n", grant(301, "b"))
	if r, _ := check(t, Filter{}, dir); len(r.Faults) != 1 || !strings.Contains(r.Faults[0], "while token 2 held it") {
		t.Errorf("a holder from before the skips is forgotten: %q", r.Faults)
	}
}

func TestASkipExcusesNoOtherTokens(t *testing.T) {
	dir := t.TempDir()
	writeIn(t, dir, "node n", grant(1, "a"), skipped(3, 100), grant(100, "b"))
	if r, _ := check(t, Filter{}, dir); len(r.Faults) != 1 || !strings.Contains(r.Faults[0], "never granted") {
		t.Errorf("faults %q", r.Faults)
	}
}

func TestAnOutdatedDirectoryFailsVerification(t *testing.T) {
	later := func(token uint64) func(locktable.Witness) { return grantAt(token, start+5000, "seat") }
	for name, c := range map[string]struct {
		domain string
		start  story
	}{
		"a token file":        {"node n", story{resumes(2, 900), restarted(900), later(900)}},
		"a log":               {"node n", story{grant(1, "a"), resumes(2, 900), skipped(2, 900), later(900)}},
		"a killed start":      {"node n", story{grant(1, "a"), skipped(2, 900), resumes(900, 950), skipped(900, 950), later(950)}},
		"a clock that is off": {"node n", story{grant(1, "a"), resumes(2, 2), later(2)}},
		"a clock that lags":   {"node n", story{grant(1, "a"), resumes(2, 50), skipped(2, 50), later(50)}},
		"after a detour":      {"node m", story{resumes(2, 900), restarted(900), later(900)}},
	} {
		dir := t.TempDir()
		writeIn(t, dir, "node n", grant(1, "a"), skipped(2, 100), grant(100, "seat"))
		logged := writeIn(t, dir, c.domain, c.start...)
		r, _ := check(t, Filter{}, dir)
		if strings.Count(logged, "level=ERROR") != 1 || r.Grants != 3 || !strings.Contains(strings.Join(r.Faults, ";"), "outdated data directory") {
			t.Errorf("%s: %+v, after the log %q", name, r, logged)
		}
		if logged := writeIn(t, dir, c.domain, resumes(1000, 2000), restarted(2000)); logged != "" {
			t.Errorf("%s: the next start logs %s", name, logged)
		}
	}
}

// A conversion to PERSIST=all, or a recovery, continues above the tokens of another domain.
func TestASuccessorIsNotOutdated(t *testing.T) {
	dir := t.TempDir()
	writeIn(t, dir, "node n", restarted(1), grant(1, "a"))
	logged := writeIn(t, dir, "node m", resumes(2, 900), grant(900, "a"))
	if r, _ := check(t, Filter{}, dir); logged != "" || len(r.Faults) > 0 {
		t.Errorf("faults %q, after the log %q", r.Faults, logged)
	}
}
