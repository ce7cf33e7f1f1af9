package manual_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// TestPHPAndRubyGuides runs the blocks that are marked first, and on another node those marked permit, as TestTutorials does.
// Each client's own tests cover its installation.
func TestPHPAndRubyGuides(t *testing.T) {
	start := installedPrograms(t)
	clone, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for language, install := range map[string]string{
		"php":  `mkdir vendor && ln -s "` + clone + `/php/hold.php" vendor/autoload.php`,
		"ruby": `export RUBYLIB="` + clone + `/ruby/lib"`,
	} {
		for _, example := range []string{"first", "permit"} {
			t.Run(language+"/"+example, func(t *testing.T) {
				if _, err := exec.LookPath(language); err != nil {
					t.Skip("needs " + language)
				}
				page, err := markdown.Read("../" + language + "/README.md")
				if err != nil {
					t.Fatal(err)
				}
				blocks := slices.DeleteFunc(page.Blocks, func(b markdown.Block) bool { return !has(b, example) })
				steps := []string{start + install}
				for _, b := range blocks {
					steps = append(steps, commands(t, b))
				}
				out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
				compare(t, blocks, strings.Split(out, separator)[1:])
			})
		}
	}
}
