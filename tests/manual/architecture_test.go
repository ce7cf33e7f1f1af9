package manual_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTheWalkThroughAnAcquireNamesRealFunctions(t *testing.T) {
	method := regexp.MustCompile("`(\\w+)\\.(\\w+)`")
	for _, row := range matchesIn(t, "ARCHITECTURE.md", "(?m)^\\| `\\w+` \\| `\\w+\\..*") {
		pkg := strings.Split(row, "`")[1]
		source := sourceOf(t, pkg)
		for _, name := range method.FindAllStringSubmatch(row, -1) {
			if !strings.Contains(source, "*"+name[1]+") "+name[2]+"(") {
				t.Errorf("package %s has no method %s", pkg, name[0])
			}
		}
	}
}

func sourceOf(t *testing.T, pkg string) string {
	t.Helper()
	if pkg == "locktable" {
		pkg = "internal/locktable"
	}
	files, err := filepath.Glob(filepath.Join("..", pkg, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}
