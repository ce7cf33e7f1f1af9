package manual_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// TestNodeGuide runs the first example, and then starts the node again for that of a permit. The installation is tested with the fence.
func TestNodeGuide(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("not installed: node")
	}
	clone, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	page, err := markdown.Read("../nodejs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	find := func(option string) int {
		return slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return has(b, option) })
	}
	node := find("background")
	output := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return b.Language == "text" })
	first := page.Blocks[node : output+1]

	steps := []string{installedPrograms(t) + `mkdir -p node_modules/@ticketing-go; ln -s "` + clone + `" node_modules/@ticketing-go/ticketing`}
	for _, b := range first {
		steps = append(steps, commands(t, b))
	}
	out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
	compare(t, first, strings.Split(out, separator)[1:])

	out = bash(t, isolated, strings.Join([]string{
		steps[0],
		"export ADMIN_TOKEN=a-secret-for-this-test",
		commands(t, page.Blocks[node]),
		commands(t, page.Blocks[find("semaphore")]),
		"node --input-type=module <<'END_OF_FILE'\n" + page.Blocks[find("permits")].Code + "END_OF_FILE",
	}, "\n"))
	if !strings.Contains(out, "sold seat-12\n") {
		t.Errorf("the example of a permit printed\n%s", out)
	}
}
