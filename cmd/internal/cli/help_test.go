package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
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

func TestHelpListsSwitchesByTheirNames(t *testing.T) {
	for commands := []*cobra.Command{Tree()}; len(commands) > 0; commands = commands[1:] {
		commands = append(commands, commands[0].Commands()...)
		commands[0].InitDefaultHelpFlag()
		help := commands[0].UsageString()
		if !strings.Contains(help, "--help  ") || strings.Contains(help, "true|false") || strings.Contains(help, "default false") {
			t.Error(help)
		}
	}
}

func TestGateHelpStartsWithAFirstSale(t *testing.T) {
	_, help, _ := console{}.run("gate", "--help")
	before, rest, _ := strings.Cut(help, "\nA first sale:\n")
	first, _, _ := strings.Cut(rest, "\n\n")
	if strings.Contains(before, "\n      --") || !strings.Contains(first, "--rate ") || strings.Contains(first, "--handover") {
		t.Error(help)
	}
}
