// Package scripts_test tests the shell libraries behind scripts/test.
package scripts_test

import (
	"log"
	"os"
	"testing"
)

// TestMain runs the tests at the root of the repository, where the scripts expect to be sourced.
func TestMain(m *testing.M) {
	if err := os.Chdir(".."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
