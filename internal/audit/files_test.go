package audit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFilesTakesTheDirectoryLiterally(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node[1]")
	want := filepath.Join(dir, "audit-1.jsonl")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(want, nil, 0o600), os.WriteFile(want+".gz", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if got := Files(dir); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q, want %s", got, want)
	}
}
