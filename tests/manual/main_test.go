// Package manual_test checks the links of the manual, and runs its procedures as a reader would.
package manual_test

import (
	"log"
	"os"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

// testdata is the path of this package's data from the repository's root, where the tests' scripts start.
const testdata = "tests/manual/testdata/"

// TestMain enters docs, so that a test names each page as the manual's own links do.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../docs"); err != nil {
		log.Fatal(err)
	}
	testenv.Clear()
	m.Run()
}
