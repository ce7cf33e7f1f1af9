package cli

import (
	"strings"
	"testing"
)

func TestHelpLeadsWithTheWaitingRoom(t *testing.T) {
	var out strings.Builder
	w := &World{Environ: func(string) (string, bool) { return "", false }, Out: &out, Errs: t.Output()}
	code := Run(t.Context(), w, []string{"--help"})
	headline, rest, _ := strings.Cut(out.String(), "\n")
	if code != exitGood || !strings.Contains(headline, "waiting room") || !strings.Contains(rest, "\nWaiting room:\n  gate ") {
		t.Errorf("exit code %d, help:\n%s", code, &out)
	}
}
