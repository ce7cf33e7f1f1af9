package paper

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestSpread(t *testing.T) {
	for want, values := range map[string][]float64{"2.0 (1.0–9.0)": {9, 1, 2}, "1.5 (1.0–2.0)": {2, 1}, "–": nil} { // order does not matter
		if got := Spread(values, 1); got != want {
			t.Errorf("Spread(%v) = %s, want %s", values, got, want)
		}
	}
}

func TestReplace(t *testing.T) {
	file := filepath.Join(t.TempDir(), "doc.md")
	if err := os.WriteFile(file, []byte("a\n<!-- x -->\nold\n<!-- end of x -->\nz\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Replace(file, "x", "new\n"); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(file); string(got) != "a\n<!-- x -->\nnew\n<!-- end of x -->\nz\n" {
		t.Errorf("document is %q", got)
	}
	if err := Replace(file, "y", "new\n"); !errors.Is(err, ErrNoMarks) {
		t.Errorf("without marks: %v, want %v", err, ErrNoMarks)
	}
}
