package testenv

import (
	"os"
	"path/filepath"
	"strings"
)

// IsForeign reports whether a directory of a clone belongs to one of the caller's tools, as an
// editor's settings or a virtual environment do. Tests that check the project's files skip it.
func IsForeign(dir string) bool {
	name := filepath.Base(dir)
	switch name {
	case ".", "..", ".ci", ".github":
		return false
	case "node_modules":
		return true
	}
	if strings.HasPrefix(name, ".") {
		return true
	}
	_, err := os.Stat(filepath.Join(dir, "pyvenv.cfg"))
	return err == nil
}
