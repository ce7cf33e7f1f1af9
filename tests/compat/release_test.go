//go:build compat

package compat

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"testing"
)

var (
	commit    = flag.String("commit", "", "the commit of the release, as its heading in the changelog has it")
	released  = flag.String("released", "", "directory with the programs of the release")
	current   = flag.String("current", "", "directory with the programs of this tree")
	changelog = flag.String("changelog", "", "the path of this tree's CHANGELOG.md")
)

var releaseHeading = regexp.MustCompile(`(?m)^## (\S+) \((\w+)\)$`)

func readChangelog(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(*changelog)
	must(t, err)
	return string(text)
}

func latestVersion(t *testing.T) string {
	return releaseHeading.FindStringSubmatch(readChangelog(t))[1]
}

// age returns how many releases have followed the one with this version or commit.
func age(t *testing.T, release string) int {
	t.Helper()
	headings := releaseHeading.FindAllStringSubmatch(readChangelog(t), -1)
	later := slices.IndexFunc(headings, func(heading []string) bool { return slices.Contains(heading, release) })
	if later < 0 {
		t.Fatalf("the changelog has no release %q", release)
	}
	return later
}

// isAtLeast reports whether the release under test is that version or a later one.
func isAtLeast(t *testing.T, version string) bool { return age(t, *commit) <= age(t, version) }

func isLatest(t *testing.T) bool { return age(t, *commit) == 0 }

// needsAtLeast skips a test of data that the releases before version cannot write.
func needsAtLeast(t *testing.T, version string) {
	t.Helper()
	if !isAtLeast(t, version) {
		t.Skipf("needs release %s or later", version)
	}
}

// needsExactly skips a test of data that later releases write differently.
func needsExactly(t *testing.T, version string) {
	t.Helper()
	if age(t, *commit) != age(t, version) {
		t.Skipf("needs release %s", version)
	}
}

// needsLatest skips a test of a mix or a rollback, which only the latest release supports.
func needsLatest(t *testing.T) {
	t.Helper()
	if !isLatest(t) {
		t.Skip("needs the latest release")
	}
}

// turns returns the programs that open the release's data, one after the other. Only the latest release gets a rollback.
func turns(t *testing.T) []string {
	if isLatest(t) {
		return []string{*current, *released, *current}
	}
	return []string{*current, *current}
}
