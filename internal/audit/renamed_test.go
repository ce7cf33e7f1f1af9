package audit

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// archiving is a node whose operator renames its current audit file.
type archiving struct {
	t        *testing.T
	dir      string
	replays  bool // as a member does; a node with PERSIST=tokens skips tokens instead
	log      *Log
	history  []func(locktable.Witness)
	next     uint64
	grants   int
	archives map[string][]byte
}

func (a *archiving) start() {
	var err error
	a.log, err = Open(a.dir, 0, func() string { return "cluster c" }, slog.New(slog.DiscardHandler))
	must(a.t, err)
	if !a.replays {
		a.next += 1000
		a.log.Restarted(locktable.Token(a.next))
		return
	}
	for _, event := range a.history {
		event(a.log)
	}
}

func (a *archiving) sell() {
	for _, event := range []func(locktable.Witness){grant(a.next, "seat"), end(a.next, a.next+1, locktable.ByRelease, "seat")} {
		event(a.log)
		a.history = append(a.history, event)
	}
	a.next++
	a.grants++
	must(a.t, a.log.Sync(a.t.Context()))
}

func (a *archiving) stop() { must(a.t, a.log.Close(a.t.Context())) }

// rename renames the newest file that has the log's own name.
func (a *archiving) rename(name string) {
	own := slices.DeleteFunc(Files(a.dir), func(path string) bool { return a.archives[path] != nil })
	path := filepath.Join(a.dir, name)
	must(a.t, os.Rename(own[len(own)-1], path))
	content, err := os.ReadFile(path)
	must(a.t, err)
	a.archives[path] = content
}

func TestARestartLeavesRenamedFilesAlone(t *testing.T) {
	// These names sort before and after the log's own, and against their order in time.
	for _, names := range [][2]string{{"audit-sale2.jsonl", "audit-sale1.jsonl"}, {"audit-0002.jsonl", "audit-0001.jsonl"}} {
		for _, steps := range []string{"rename sell stop", "rename stop", "stop rename"} {
			for _, replays := range []bool{false, true} {
				a := &archiving{t: t, dir: t.TempDir(), replays: replays, next: 1, archives: map[string][]byte{}}
				for _, name := range names {
					a.start()
					a.sell()
					do := map[string]func(){"sell": a.sell, "stop": a.stop, "rename": func() { a.rename(name) }}
					for step := range strings.FieldsSeq(steps) {
						do[step]()
					}
				}
				a.start()
				a.sell()
				a.stop()
				a.wantWhole(fmt.Sprintf("%s as %s, replays %v", steps, names, replays))
			}
		}
	}
}

func (a *archiving) wantWhole(what string) {
	for path, content := range a.archives {
		if found, _ := os.ReadFile(path); !bytes.Equal(found, content) {
			a.t.Errorf("%s: %s has changed", what, filepath.Base(path))
		}
	}
	report, _ := check(a.t, Filter{}, a.dir)
	if len(report.Faults) > 0 || len(report.Unproven) > 0 || len(report.BeginsAt) > 0 {
		a.t.Errorf("%s: %+v", what, report)
	}
	written := 0
	for _, path := range Files(a.dir) {
		content, err := os.ReadFile(path)
		must(a.t, err)
		written += bytes.Count(content, []byte(`"event":"grant"`))
	}
	if written != a.grants {
		a.t.Errorf("%s: %d grants are written, want %d", what, written, a.grants)
	}
}

func TestACopyOfAnOlderFileIsNotTheLatest(t *testing.T) {
	dir := t.TempDir()
	own, copied := filepath.Join(dir, time.Now().Format(nameLayout)), filepath.Join(dir, "audit-sale1.jsonl")
	must(t, os.WriteFile(own, []byte(`{"event":"begin","domain":"d","next":9}`+"\n"), 0o600))
	must(t, os.WriteFile(copied, []byte(`{"event":"begin","domain":"d","next":5}`+"\n"), 0o600))
	must(t, os.Chtimes(copied, time.Time{}, time.Now().Add(time.Hour)))
	if latest := latestFile(dir, "d"); latest != own {
		t.Errorf("the latest file is %s", latest)
	}
}

// Without the gap, the new file would vouch for the ends that were lost at its first position.
func TestAGapAtTheEndOfARenamedFileIsRepeated(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(1, "a"), restored(5))
	must(t, os.Rename(Files(dir)[0], filepath.Join(dir, "audit-sale1.jsonl")))
	if all := write(t, dir, grant(5, "a")); strings.Count(all, `"event":"gap"`) != 2 {
		t.Errorf("want a gap in both files:\n%s", all)
	}
}

func TestLastOrdersARenamedFileByItsAge(t *testing.T) {
	for _, name := range []string{"audit-sale1.jsonl", "audit-0001.jsonl"} {
		dir, now := t.TempDir(), time.Now().UTC()
		for token := range 3 {
			written := now.Add(time.Duration(token-3) * time.Hour)
			path := filepath.Join(dir, written.Format(nameLayout))
			if token == 1 {
				path = filepath.Join(dir, name)
			}
			source := t.TempDir()
			write(t, source, grant(uint64(token+1), "seat"), end(uint64(token+1), uint64(token+2), locktable.ByRelease, "seat"))
			must(t, os.Rename(Files(source)[0], path))
			must(t, os.Chtimes(path, time.Time{}, written))
		}
		ends, _, err := Last(dir, "seat", 3)
		must(t, err)
		if len(ends) != 3 || ends[0].Token != 3 || ends[1].Token != 2 {
			t.Errorf("beside %s, the last ends are %+v", name, ends)
		}
	}
}

func TestARestartContinuesAFileThatHasGotASuffix(t *testing.T) {
	for _, replays := range []bool{false, true} {
		a := &archiving{t: t, dir: t.TempDir(), replays: replays, next: 1}
		must(t, os.WriteFile(filepath.Join(a.dir, "audit-0001.jsonl.2.gz"), []byte("\x1f\x8b\x08\x00\n"), 0o600))
		var paths []string
		for range 3 {
			a.start()
			a.sell()
			a.stop()
			current := Files(a.dir)[0]
			must(t, os.Rename(current, current+".1"))
			paths = append(paths, current+".1")
		}
		report, err := Read(paths, Filter{}, func(*Event) error { return nil })
		must(t, err)
		if len(report.Faults) > 0 || len(report.Unproven) > 0 || report.Grants != a.grants {
			t.Errorf("replays %v: %+v", replays, report)
		}
	}
}
