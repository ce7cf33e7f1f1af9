// Package marks checks a document before a long measurement, whose result would be lost if paper.Replace then found no place for it.
package marks

import (
	"fmt"
	"os"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// Check returns an error that wraps paper.ErrNoMarks, and says what to add, unless file has the place of that name.
func Check(file, name string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	begin := "<!-- " + name + " -->"
	end := "<!-- end of " + name + " -->"
	_, rest, _ := strings.Cut(string(text), begin)
	if !strings.Contains(rest, end) {
		return fmt.Errorf("%s: %w: add the lines %s and %s", file, paper.ErrNoMarks, begin, end)
	}
	return nil
}
