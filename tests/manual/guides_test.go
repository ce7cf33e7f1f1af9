package manual_test

import (
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

var withJava = flag.Bool("java", false, "also run the Java guide, whose classes scripts/test-java builds")

// TestFirstExamples follows a guide up to its first output, as TestTutorials does. The node starts in the clone, and the rest runs in
// an empty directory. Blocks that install the client are left to that client's tests.
func TestFirstExamples(t *testing.T) {
	slow.Test(t) // builds the server
	needsNamespaces(t)
	// Each folder has commands that need the network, and print the variables that its example needs.
	setups := map[string]string{
		"client": "go mod download",
		"python": `. scripts/tools.sh && python_client_tools python-guide >&2 && export PYTHONPATH=$PWD/python/src && declare -p PATH PYTHONPATH`,
	}
	if *withJava {
		setups["java"] = ""
	}
	for folder, setup := range setups {
		t.Run(folder, func(t *testing.T) {
			blocks := firstExample(t, "../"+folder+"/README.md")
			prepare := exec.CommandContext(t.Context(), "bash", "-c", setup)
			prepare.Dir, prepare.Stderr = "..", t.Output()
			variables, err := prepare.Output()
			if err != nil {
				t.Fatal(err)
			}
			steps := []string{prelude + string(variables) + `
export CLONE=$PWD PYTHONDONTWRITEBYTECODE=1 GOSUMDB=off GOPROXY="file://$(go env GOMODCACHE)/cache/download"`}
			for _, b := range blocks {
				switch {
				case b.Language == "xml":
					steps = append(steps, "")
				case has(b, "background"):
					steps = append(steps, commands(t, b)+"\n"+`cd "$(mktemp -d)"`)
				default:
					steps = append(steps, commands(t, b))
				}
			}
			out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
			compare(t, blocks, strings.Split(out, separator)[1:])
		})
	}
}

// firstExample returns the blocks of a page up to the first that shows an output.
func firstExample(t *testing.T, path string) []markdown.Block {
	t.Helper()
	page, err := markdown.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	last := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return b.Language == "text" })
	return page.Blocks[:last+1]
}
