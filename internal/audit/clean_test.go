package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

const day = 24 * time.Hour

// openKeeping returns a log of 90 days, without a goroutine.
func openKeeping(t *testing.T, dir string) *Log {
	l := &Log{dir: dir, keep: 90 * day, room: maxWaitingBytes, domain: func() string { return "cluster c" }, log: slog.New(slog.DiscardHandler)}
	t.Cleanup(func() { _ = l.file.Close() })
	return l
}

// backdate makes every file in dir older.
func backdate(t *testing.T, dir string, by time.Duration) {
	t.Helper()
	for _, path := range Files(dir) {
		begun, err := time.Parse(nameLayout, filepath.Base(path))
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Time{}, info.ModTime().Add(-by)); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path, filepath.Join(dir, begun.Add(-by).Format(nameLayout))); err != nil {
			t.Fatal(err)
		}
	}
}

// A handoff writes a release and a grant together, so no write begins with a grant.
func TestASmallLogKeepsOnlyItsDays(t *testing.T) {
	const weeks = 52
	dir := t.TempDir()
	for token := uint64(1); token <= weeks; token++ {
		backdate(t, dir, 7*day)
		l := openKeeping(t, dir)
		if token > 1 {
			end(token-1, token, locktable.ByRelease, "a")(l)
		}
		grant(token, "a")(l)
		l.write()
	}
	report, events := check(t, Filter{}, dir)
	if len(report.Faults)+len(report.Unproven) > 0 {
		t.Errorf("faults %q, missing %q", report.Faults, report.Unproven)
	}
	// 90 days have 13 sales, and a file has two.
	if report.Grants < 13 || report.Grants > 16 || !slices.Contains(events, "grant 40") {
		t.Errorf("the log has %q", events)
	}
}

func TestWhenAnOldFileEnds(t *testing.T) {
	for _, c := range []struct {
		name  string
		age   time.Duration
		keep  time.Duration
		limit int64
		event func(locktable.Witness)
		files int
	}{
		{"at a grant", 10 * day, 90 * day, 0, grant(2, "b"), 2},
		{"not within a tenth of its days", 8 * day, 90 * day, 0, grant(2, "b"), 1},
		{"not at a release", 10 * day, 90 * day, 0, end(1, 2, locktable.ByRelease, "a"), 1},
		{"not at a replayed grant", 10 * day, 90 * day, 0, grant(1, "a"), 1},
		{"not if it is kept indefinitely", 10 * day, 0, 0, grant(2, "b"), 1},
		{"not under a size limit", 10 * day, 90 * day, 2 * maxFileBytes, grant(2, "b"), 1},
	} {
		dir := t.TempDir()
		write(t, dir, grant(1, "a"))
		backdate(t, dir, c.age)
		l := openKeeping(t, dir)
		l.keep = c.keep
		l.LimitSize(c.limit)
		c.event(l)
		l.write()
		if files := Files(dir); len(files) != c.files {
			t.Errorf("%s: the files are %q, want %d", c.name, files, c.files)
		}
	}
}

func TestAnOldFileGoesOnIfNoOtherCanBeMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := openKeeping(t, dir)
		grant(1, "a")(l)
		l.write()
		time.Sleep(10 * day)
		l.dir = filepath.Join(dir, "missing")
		grant(2, "b")(l)
		l.write()
		if _, events := check(t, Filter{}, dir); strings.Join(events, ", ") != "grant 1, grant 2" || l.Stats().Gaps != 0 {
			t.Errorf("the log has %q, and %d gaps", events, l.Stats().Gaps)
		}
	})
}

func TestRotationByAgeHidesNoFault(t *testing.T) {
	start := func(dir string) *Log {
		l := &Log{dir: dir, room: maxWaitingBytes, domain: func() string { return "c" }, log: slog.New(slog.DiscardHandler)}
		l.waiters.room = maxWaiterBytes
		return l
	}
	grantInOldFile := func(l *Log, token uint64) {
		l.write()
		l.open()
		l.keep, l.begun = day, time.Now().Add(-day)
		grant(token, "k")(l)
		l.write()
	}
	for name, play := range map[string]func(dir string){
		"skipped tokens": func(dir string) {
			l := start(dir)
			grantInOldFile(l, 1)
			grantInOldFile(l, 5)
		},
		"a reverted token file": func(dir string) {
			for i, token := range []uint64{1, 1001, 2001, 1001} {
				l := start(dir)
				l.Restarted(locktable.Token(token))
				if i != 1 { // so no token is granted twice
					grantInOldFile(l, token)
					end(token, token+1, locktable.ByRelease, "k")(l)
				}
				l.write()
				l.stop()
			}
		},
	} {
		dir := t.TempDir()
		play(dir)
		report, err := Read(Files(dir), Filter{}, func(*Event) error { return nil })
		if err != nil || len(report.Faults) == 0 {
			t.Errorf("%s: no fault in %+v, %v", name, report, err)
		}
	}
}
