package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const twoGrants = `{"event":"begin","domain":"d"}
{"event":"grant","token":1,"keys":["a"]}
{"event":"grant","token":2,"keys":["b"]}
`

var resaved = map[string]string{
	"no final newline": strings.TrimSpace(twoGrants),
	"BOM":              "\ufeff" + twoGrants,
	"CRLF":             strings.ReplaceAll(twoGrants, "\n", "\r\n"),
	"CR":               strings.ReplaceAll(twoGrants, "\n", "\r"),
	"comments":         strings.ReplaceAll(twoGrants, "\n", "\n\n# checked\n"),
	"spaces":           strings.ReplaceAll(twoGrants, ":", ": "),
	"UTF-16":           "\xff\xfe" + strings.Join(strings.Split(twoGrants, ""), "\x00") + "\x00",
}

func saveAudit(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "audit-0.jsonl")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func readFiles(paths ...string) (Report, error) {
	return Read(paths, Filter{}, func(*Event) error { return nil })
}

func TestResavedFilesKeepEveryEvent(t *testing.T) {
	for name, content := range resaved {
		path := saveAudit(t, content)
		for _, paths := range [][]string{{path}, {path, saveAudit(t, twoGrants)}} {
			if r, err := readFiles(paths...); err != nil || r.Grants != 2 || len(r.Faults)+len(r.Unproven)+len(r.Truncated) > 0 {
				t.Errorf("%s, %d files: %+v, %v", name, len(paths), r, err)
			}
		}
	}
}

func TestRestartKeepsResavedFiles(t *testing.T) {
	for name, content := range resaved {
		dir := filepath.Dir(saveAudit(t, content))
		l, err := Open(dir, 0, func() string { return "d" }, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		grant(3, "c")(l)
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if r, err := readFiles(Files(dir)...); err != nil || r.Grants != 3 || len(r.Faults)+len(r.Unproven) > 0 {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

func TestDamagedFilesNameTheLine(t *testing.T) {
	for content, want := range map[string]string{
		twoGrants + `{"event":"gra`:     "line 4: the last event is incomplete",
		twoGrants + "oops\n":            "line 4: not an audit event",
		"":                              "contains no complete event",
		twoGrants + `{"event":"Grant"}`: "line 4: not an audit event",
		twoGrants + "{}":                "line 4: not an audit event",
		twoGrants + twoGrants:           "line 5: concatenated",
		`{"event":"grant"}`:             "line 1: the begin event is missing",
		"\x1f\x8b\x08":                  "line 1: not an audit event",
		twoGrants + "{\"event\":\"grant\",\"token\":3,\"keys\":[\"\xe4\"]}\n": "line 4: unknown encoding",
	} {
		r, err := readFiles(saveAudit(t, content))
		got := strings.Join(r.Truncated, "")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, "audit-0.jsonl") || !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
	}
}
