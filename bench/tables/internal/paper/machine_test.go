package paper

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestADocumentNamesEachMachineOnce(t *testing.T) {
	for _, usual := range []string{machine() + ", with " + runtime.Version(), "another machine"} {
		file := filepath.Join(t.TempDir(), "doc.md")
		if err := os.WriteFile(file, []byte(usual+".\n<!-- x -->\n<!-- end of x -->\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Replace(file, "x", Head("command", time.Time{})); err != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(file)
		for _, fact := range []string{machine(), runtime.Version(), "`command`: "} {
			if strings.Count(string(text), fact) != 1 {
				t.Errorf("want %q once in\n%s", fact, text)
			}
		}
	}
}
