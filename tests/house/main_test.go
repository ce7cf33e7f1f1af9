package house_test

import (
	"log"
	"os"
	"testing"
)

// TestMain enters the repository's root, from which the rules name every path.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
