package manual_test

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// TestSalesGuide runs SALES.md by the rules of TestTutorials, with installed programs.
func TestSalesGuide(t *testing.T) {
	steps := []string{installedPrograms(t)}
	page, err := markdown.Read("SALES.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range page.Blocks {
		steps = append(steps, commands(t, b))
	}
	out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
	compare(t, page.Blocks, strings.Split(out, separator)[1:])
}
