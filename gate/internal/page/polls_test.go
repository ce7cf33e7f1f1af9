package page

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// TestWaitingPagePolls runs the script that the page serves, with a stand-in for the browser.
// The tests in gate/internal/browser use a real one, and take minutes.
func TestWaitingPagePolls(t *testing.T) {
	slow.Test(t) // it needs the Node.js that the step node-php installs
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	cmd := exec.CommandContext(t.Context(), "node", "testdata/polls.mjs")
	cmd.Stdin = strings.NewReader(string(waitingScript.Source))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
