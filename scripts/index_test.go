package scripts_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The docs' test of links finds a row whose script is gone.
func TestTheIndexListsEveryScript(t *testing.T) {
	index := readText(t, "scripts/README.md")
	entries, err := os.ReadDir("scripts")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		name := entry.Name()
		if name == "README.md" || strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, ".") {
			continue
		}
		if !strings.Contains(index, "\n| ["+name+"]("+name+") |") {
			t.Errorf("scripts/README.md has no row for %s", name)
		}
	}
}

func TestContributingNamesRealFoldersAndSteps(t *testing.T) {
	list, err := exec.CommandContext(t.Context(), "scripts/test", "--list").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, list)
	}
	_, table, found := strings.Cut(readText(t, "CONTRIBUTING.md"), "| folder | steps |\n")
	if !found {
		t.Fatal("CONTRIBUTING.md has no table of folders and steps")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	quoted := regexp.MustCompile("`(.*?)`")
	for row := range strings.Lines(table) {
		folders, steps, _ := strings.Cut(row, " | ")
		for _, folder := range quoted.FindAllStringSubmatch(folders, -1) {
			if _, err := os.Stat(folder[1]); err != nil {
				t.Error(err)
			}
		}
		for _, step := range quoted.FindAllStringSubmatch(steps, -1) {
			if !strings.Contains("\n"+string(list), "\n"+step[1]+" ") {
				t.Errorf("there is no step %s", step[1])
			}
		}
	}
}
