package manual_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

var (
	// shellStart tells an indented block of commands from one of configuration or output.
	shellStart = regexp.MustCompile(`^(\w+=\S|\w+\(\) \{|(export|unset|ticketingd?|systemctl|journalctl|kubectl|docker|curl|openssl|sudo|go|git|cd|cp|mv|mkdir|test) )`)
	// menuStart matches the first line of a list of separate commands, which says what that one is for.
	menuStart = regexp.MustCompile(`^[^\n]*\S +# `)
	// goesOn matches a line whose command continues on the next, or runs in the background.
	goesOn = regexp.MustCompile(`([&|\\{]|\bdo)$`)
	// cannotFail matches a function's definition, and an assignment that runs no command.
	cannotFail = regexp.MustCompile(`^(\w+\(\) \{.*\}|\}|(export )?([\w\[\]]+=[^\s(]* ?)+)$`)
	// closesBlock matches the end of a loop or a function, which has the status of the line before it.
	closesBlock = regexp.MustCompile(`^(done|\})`)
)

// TestProceduresStopAtTheirFirstError checks every block of commands in the manual. A reader pastes it into a shell that would run the
// next line after a failure, so its steps must be joined by &&.
func TestProceduresStopAtTheirFirstError(t *testing.T) {
	for path, procedures := range allProcedures(t) {
		for _, code := range procedures {
			if line := uncheckedStep(code); line != "" {
				t.Errorf("%s: the procedure goes on if this fails: %s", path, line)
			}
		}
	}
}

// allProcedures returns the manual's blocks of commands by page.
func allProcedures(t *testing.T) map[string][]string {
	var pages []string
	for _, pattern := range []string{"*.md", "../*.md", "../*/README.md", "../*/*/README.md"} {
		found, _ := filepath.Glob(pattern)
		pages = append(pages, found...)
	}
	procedures := map[string][]string{}
	count := 0
	for _, path := range pages {
		page, err := markdown.Read(path)
		if err != nil {
			t.Fatal(err)
		}
		procedures[path] = proceduresOf(page)
		count += len(procedures[path])
	}
	if count < 50 {
		t.Errorf("found only %d procedures", count)
	}
	return procedures
}

func proceduresOf(page *markdown.Page) (procedures []string) {
	for _, b := range page.Blocks {
		if b.Language == "sh" && !menuStart.MatchString(b.Code) {
			procedures = append(procedures, b.Code)
		}
	}
	for _, s := range page.Snippets {
		if !s.Inline && shellStart.MatchString(s.Code) && !menuStart.MatchString(s.Code) {
			procedures = append(procedures, s.Code)
		}
	}
	return procedures
}

// uncheckedStep returns the first line whose failure would not keep the next from running, or "".
func uncheckedStep(code string) string {
	lines := strings.Split(strings.TrimSpace(code), "\n")
	chained := false
	for i, line := range lines[:len(lines)-1] {
		line = strings.TrimSpace(line)
		isSafe := cannotFail.MatchString(line) && !chained
		if !isSafe && !goesOn.MatchString(line) && !closesBlock.MatchString(strings.TrimSpace(lines[i+1])) {
			return line
		}
		chained = strings.HasSuffix(line, "&&")
	}
	return ""
}

func TestUncheckedStep(t *testing.T) {
	for code, want := range map[string]string{
		"mv a b\nrecover b a":             "mv a b",
		"export A=$(secret)\nstart":       "export A=$(secret)",
		"stop &&\n  dir=a\nstart":         "dir=a",
		"dir=a\nstop &&\n  start":         "",
		"f() {\n  a &&\n    b\n}\nf":      "",
		"for i in 1; do\n  start &\ndone": "",
	} {
		if got := uncheckedStep(code); got != want {
			t.Errorf("%q: got %q, want %q", code, got, want)
		}
	}
}
