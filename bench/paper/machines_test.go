package paper

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReplaceKeepsTheMachinesOfOtherTables(t *testing.T) {
	caption := func(machine string) string { return "`command`: " + machine + ", load 1; commit c.\n" }
	document := func(first, second string) string {
		return "<!-- a -->\n" + caption(first) + "<!-- end of a -->\n" + caption(second) + caption(sameMachine)
	}
	file := filepath.Join(t.TempDir(), "figures.md")
	if err := os.WriteFile(file, []byte(document("old, 2 cores", sameMachine)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ first, second string }{{"new, 2 cores", "old, 2 cores"}, {"old, 2 cores", sameMachine}} {
		if err := Replace(file, "a", caption(step.first)); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(file)
		if want := document(step.first, step.second); string(got) != want {
			t.Errorf("got\n%swant\n%serror: %v", got, want, err)
		}
	}
}
