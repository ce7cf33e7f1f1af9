package paper

import (
	"fmt"
	"os"
	"strings"
)

// CheckMarks returns an error that wraps ErrNoMarks, and says what to add, unless file has the place of that name.
// Call it before a long measurement, whose result would be lost if Replace then found no place for it.
func CheckMarks(file, name string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	begin := "<!-- " + name + " -->"
	end := "<!-- end of " + name + " -->"
	_, rest, _ := strings.Cut(string(text), begin)
	if !strings.Contains(rest, end) {
		return fmt.Errorf("%s: %w: add the lines %s and %s", file, ErrNoMarks, begin, end)
	}
	return nil
}
