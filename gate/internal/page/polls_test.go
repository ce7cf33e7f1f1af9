package page

import (
	"os/exec"
	"strings"
	"testing"
)

// TestWaitingPagePolls runs the script that the page serves, with a stand-in for the browser.
// The tests in gate/internal/browser use a real one, and take minutes.
func TestWaitingPagePolls(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("needs Node.js")
	}
	cmd := exec.CommandContext(t.Context(), "node", "testdata/polls.mjs")
	cmd.Stdin = strings.NewReader(string(waitingScript.Source))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
