// Package tables is for tests alone: it holds tables of the documents to those of the code, and writes them anew when asked
// to with -rewrite.
package tables

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of the documents anew")

// Check fails t unless the document at path has want between the lines "<!-- table: NAME -->" and "<!-- end -->". With
// -rewrite it puts it there.
func Check(t *testing.T, path, name, want string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- table: "+name+" -->\n", "<!-- end -->\n"
	before, rest, ok := strings.Cut(string(content), begin)
	got, after, closed := strings.Cut(rest, end)
	switch {
	case !ok || !closed:
		t.Errorf("%s has no place for the table of %s", path, name)
	case got == want:
	case !*rewrite:
		t.Errorf("the table of %s in %s is not the one of the code; go test -run %s -rewrite writes it anew", name, path, t.Name())
	default:
		if err := os.WriteFile(path, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
