package house_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pagesThatKeepATable are the README and the pages of the sizing rules.
var pagesThatKeepATable = []string{"README.md", "docs/SIZING.md", "docs/LARGE-SALES.md"}

var (
	// A section begins with its heading, or with a line of anchors directly above that.
	sectionStart = regexp.MustCompile(`(?m)^(?:<a id=.*\n)?#+ (.*)$`)
	namedAnchor  = regexp.MustCompile(`<a id="([^"]+)">`)
	benchmarkURL = regexp.MustCompile(`BENCHMARKS\.md#([\w-]+)`)
)

func TestEveryBenchmarkTableIsCited(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	citing := ""
	for _, name := range pagesThatKeepATable {
		citing += read(name)
	}
	for _, heading := range uncitedTables(read("BENCHMARKS.md"), citing) {
		t.Errorf("BENCHMARKS.md has a table under %q, to which none of %v links: see CONTRIBUTING.md", heading, pagesThatKeepATable)
	}
}

func TestAnUncitedTableIsFound(t *testing.T) {
	const table = "\n| a |\n| --- |\n"
	page := "## By heading" + table + "## Forgotten" + table + "<a id=\"old\"></a>\n## By anchor" + table + "## No table\n"
	got := uncitedTables(page, "[a](BENCHMARKS.md#by-heading) [b](../BENCHMARKS.md#old) [c](BENCHMARKS.md#forgotten-too)")
	if want := []string{"Forgotten"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// uncitedTables returns the headings of the sections of page that have a table, and to which citing has no link.
func uncitedTables(page, citing string) (headings []string) {
	cited := map[string]bool{}
	for _, link := range benchmarkURL.FindAllStringSubmatch(citing, -1) {
		cited[link[1]] = true
	}
	bodies := sectionStart.Split(page, -1)[1:]
	for i, start := range sectionStart.FindAllStringSubmatch(page, -1) {
		heading := start[1]
		isCited := cited[strings.ToLower(strings.ReplaceAll(heading, " ", "-"))]
		for _, anchor := range namedAnchor.FindAllStringSubmatch(start[0]+bodies[i], -1) {
			isCited = isCited || cited[anchor[1]]
		}
		if !isCited && strings.Contains(bodies[i], "\n| --- |") {
			headings = append(headings, heading)
		}
	}
	return headings
}
