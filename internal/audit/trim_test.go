package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOldestFilesMakeRoomForTheNext(t *testing.T) {
	const earlierBytes = 3 // of each
	earlier := []string{"audit-1.jsonl", "audit-2.jsonl", "audit-3.jsonl"}
	for limit, kept := range map[int64]int{0: 3, maxFileBytes + 3*earlierBytes: 3, maxFileBytes + 3*earlierBytes - 1: 2, 1: 0} {
		dir := t.TempDir()
		for _, name := range append([]string{"notes.txt"}, earlier...) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("{}\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		l, err := Open(dir, 0, func() string { return "c" }, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		l.LimitSize(limit)
		grant(1, "k")(l)
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}

		left := slices.DeleteFunc(slices.Clone(earlier), func(name string) bool {
			return !slices.Contains(Files(dir), filepath.Join(dir, name))
		})
		if want := earlier[len(earlier)-kept:]; !slices.Equal(left, want) || len(Files(dir)) != kept+1 {
			t.Errorf("limit %d: the files are %q, want %q and the current one", limit, Files(dir), want)
		}
		if _, err := os.Stat(filepath.Join(dir, "notes.txt")); err != nil {
			t.Errorf("limit %d: %v", limit, err)
		}
	}
}
