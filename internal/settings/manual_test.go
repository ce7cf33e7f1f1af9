package settings

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// printedStart matches the flags of a command that starts a node, up to a redirection or the end of the command.
var printedStart = regexp.MustCompile("(?m)ticketingd((?: --[a-z-]+ [\\w.:/~-]+)+)(?:`| 2>|$)")

func TestPrintedCommandsHaveValidSettings(t *testing.T) {
	checked := 0
	for _, pattern := range []string{"../../*.md", "../../*/*.md", "../*/DESIGN.md", "../../server/internal/*/DESIGN.md", "../../examples/*/README.md"} {
		pages, _ := filepath.Glob(pattern)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range printedStart.FindAllStringSubmatch(string(text), -1) {
				if strings.Contains(match[1], "--config") { // its file is the reader's
					continue
				}
				checked++
				flags := strings.ReplaceAll(match[1], "~/", "")
				if _, _, err := Load(strings.Fields(flags), nil); err != nil {
					t.Errorf("%s: ticketingd%s: %v", page, match[1], err)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("found no command")
	}
}
