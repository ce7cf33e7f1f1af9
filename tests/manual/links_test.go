// Package docs_test checks the links of the documentation, and runs its tutorials.
package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

func TestLinks(t *testing.T) {
	if err := markdown.CheckLinks("..", ".."); err != nil {
		t.Error(err)
	}
}

func TestReleasedLinksKeepWorking(t *testing.T) {
	released := matchesIn(t, "../"+testdata+"released-links.txt", `(?m)^[^#\n].*`)
	for _, link := range released {
		if err := markdown.CheckLink("..", link); err != nil {
			t.Errorf("a release links to %s: %v", link, err)
		}
	}
	for _, file := range []string{"deploy/alerts.yml", "python/README.md", "ruby/README.md"} {
		for _, link := range matchesIn(t, "../"+file, `(docs|client)/[\w-]+\.md#[\w-]+`) {
			if !slices.Contains(released, link) {
				t.Errorf("%s links to %s; add it to %sreleased-links.txt", file, link, testdata)
			}
		}
	}
}

// matchesIn returns all matches of pattern in a file, and fails the test if there are none.
func matchesIn(t *testing.T, path, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	matches := regexp.MustCompile(pattern).FindAllString(string(text), -1)
	if len(matches) == 0 {
		t.Fatalf("nothing in %s matches %s", path, pattern)
	}
	return matches
}

// TestPackage in deploy checks the same in the finished packages.
func TestLinksOfThePackagedManual(t *testing.T) {
	kinds := []string{"archive", "deb"}
	if testing.Short() {
		kinds = kinds[:1]
	}
	for _, kind := range kinds {
		dir := t.TempDir()
		if out, err := exec.CommandContext(t.Context(), "../scripts/manual", kind, dir).CombinedOutput(); err != nil {
			t.Fatalf("scripts/manual %s: %v\n%s", kind, err, out)
		}
		if err := markdown.CheckLinks(dir, ".."); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
		if _, err := os.Stat(filepath.Join(dir, "deploy/woocommerce/ticketing-gate.php")); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const (
		headings = "# 5.3 The `DATA_DIR`\n# Twice\n# Twice\n\n"
		source   = "https://github.com/ticketing-go/ticketing/blob/main/"
	)
	for text, valid := range map[string]bool{
		"[a](page.md#53-the-data_dir)":      true,
		"[a](#twice-1)":                     true,
		"`[a](gone.md)`":                    true,
		"[a](" + source + "go.mod)":         true,
		"[a](" + source + "README.md#gone)": false,
		`<a id="old"></a>[a](#old)`:         true,
		"[a](#twice-2)":                     false,
		"[a](..)":                           false,
		"[a]\n\n[a]: gone.md":               false,
		"| a |\n| - |\n| [a](gone.md) |":    false,
		"![a](gone.png)":                    false,
		`<img src="gone.png">`:              false,
		`text <img src="gone.png">`:         false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "page.md"), []byte(headings+text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := markdown.CheckLinks(dir, ".."); (err == nil) != valid {
			t.Errorf("%q: got %v, want valid=%v", text, err, valid)
		}
	}
}
