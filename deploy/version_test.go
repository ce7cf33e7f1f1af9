package deploy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
)

const changelogHeading = `^## (\S+)`

// versionsIn returns what the group of a pattern matches in the lines of a file.
func versionsIn(t *testing.T, path, pattern string) (versions []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllSubmatch(read(t, "../"+path), -1) {
		versions = append(versions, string(m[1]))
	}
	if len(versions) == 0 {
		t.Fatalf("%s has no line that matches %s", path, pattern)
	}
	return versions
}

func TestEverythingSharesOneVersion(t *testing.T) {
	want, _ := settings.Version()
	for path, pattern := range map[string]string{
		"CHANGELOG.md":                  changelogHeading,
		"composer.json":                 `^  "version": "(.*)"`,
		"deploy/chart/Chart.yaml":       `^version: (.*)`,
		"docs/KUBERNETES.md":            `^docker build .*:(\S+)`,
		"java/README.md":                `^  <version>(.*)</version>`,
		"java/pom.xml":                  `^  <version>(.*)</version>`,
		"package.json":                  `^  "version": "(.*)",`,
		"python/pyproject.toml":         `^version = "(.*)"`,
		"ruby/CHANGELOG.md":             changelogHeading,
		"ruby/lib/ticketing/version.rb": `^ *VERSION = "(.*)"`,
	} {
		if got := versionsIn(t, path, pattern)[0]; got != want {
			t.Errorf("%s has version %s, and the programs have %s", path, got, want)
		}
	}
}

func TestChartInstallsItsOwnVersion(t *testing.T) {
	want, _ := settings.Version()
	if got := onlyMatch(t, "chart/Chart.yaml", `^appVersion: (.*)`); got != want {
		t.Errorf("deploy/chart/Chart.yaml has appVersion %s, and the programs have %s", got, want)
	}
}

func TestVersionsOnlyIncrease(t *testing.T) {
	for _, path := range []string{"CHANGELOG.md", "ruby/CHANGELOG.md"} {
		var newer []int
		for _, heading := range versionsIn(t, path, changelogHeading) {
			version := make([]int, 3)
			if _, err := fmt.Sscanf(heading, "%d.%d.%d", &version[0], &version[1], &version[2]); err != nil {
				t.Fatalf("%s: the heading %s is not a version: %v", path, heading, err)
			}
			if newer != nil && slices.Compare(newer, version) <= 0 {
				t.Errorf("%s: version %v was released after %v", path, newer, version)
			}
			newer = version
		}
	}
}

// The newest heading may lack its commit, because a commit cannot name itself.
func TestEveryReleasedCommitIsChecked(t *testing.T) {
	named := versionsIn(t, "CHANGELOG.md", `^## \S+(?: \((\w+)\))?$`)
	if named[0] == "" {
		named = named[1:]
	}
	checked := strings.Fields(versionsIn(t, "scripts/compat", `^releases=\((.*)\)`)[0])
	slices.Reverse(checked)
	if !slices.Equal(named, checked) {
		t.Errorf("the changelog's headings name %q, and scripts/compat checks %q", named, checked)
	}
	for path, pattern := range map[string]string{
		"scripts/drill":                       `BEFORE:-(\w+)`,
		"bench/faults/drill/rotation.txt":     `^[\w-]+:(\w+) `,
		"deploy/gate/e2e/forwardauth_test.go": `latestRelease = "(\w+)"`,
	} {
		for _, before := range versionsIn(t, path, pattern) {
			if before != checked[0] {
				t.Errorf("%s starts from %s, and the latest release is %s", path, before, checked[0])
			}
		}
	}
	mixed := versionsIn(t, "bench/faults/drill/rotation.txt", `^slow-freeze:(\w+) \d+ [1-9]`)
	if !slices.Contains(mixed, checked[0]) {
		t.Errorf("the release run freezes clusters with members of %q, and the latest release is %s", mixed, checked[0])
	}
}
