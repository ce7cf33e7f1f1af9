package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestSynonymsLeadToTheRightWord(t *testing.T) {
	for line, want := range map[string]string{
		"unlock seat":                   "did you mean release?",
		"unlock seat --servers a:1":     "did you mean release?",
		"stop":                          "SIGTERM",
		"version":                       "did you mean --version?",
		"backup dir":                    "ticketingd backup --help",
		"restore dir --to a:1":          "ticketingd recover --help",
		"serve":                         "ticketingd --help",
		"members add a:1":               "Change the number of nodes",
		"members rm 1":                  "did you mean remove?",
		"members replac 1 a:1":          "did you mean replace?",
		"lock k --ttl 5 -- true":        "did you mean --lease?",
		"lock k --timeout=5 -- true":    "did you mean --wait?",
		"lock k -n -- true":             "--wait 0 tries once",
		"lock k --port 1 -- true":       "did you mean --servers? It takes HOST:PORT, with a node's client port",
		"acquire k --admin a:1":         "did you mean --servers?",
		"acquire k --peer a:1":          "did you mean --servers?",
		"status --servers a:1":          "did you mean --admin? It takes HOST:PORT, with a node's admin port",
		"semaphore list --peer a:1":     "did you mean --admin?",
		"release k --force --servers a": "did you mean --admin?",
		"init --servers a:1":            "did you mean --peer? It takes HOST:PORT, with a member's peer port",
		"members remove 1 --admin a:1":  "did you mean --peer?",
		"gate --servers a:1":            "did you mean --ticketing? It takes the HTTP API port",
		"gate --port 80":                "did you mean --listen?",
		"acquire k --xyz":               "see ticketing acquire --help",
		"acquire k --tag":               "see ticketing acquire --help",
	} {
		code, _, errs := console{}.run(strings.Fields(line)...)
		if code != exitUsage || !strings.Contains(errs, want) {
			t.Errorf("ticketing %s: exit code %d, %q; want %q", line, code, errs, want)
		}
	}
}

func TestEveryHintedFlagExists(t *testing.T) {
	var all []*cobra.Command
	for todo := []*cobra.Command{Tree()}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		all = append(all, todo[0])
	}
	for _, hint := range flagHints {
		found := false
		for _, c := range all {
			found = found || c.Flags().Lookup(hint.flag) != nil
		}
		if !found {
			t.Errorf("no command has --%s", hint.flag)
		}
	}
}

func TestLockHelpHasItsUsageBeforeTheDetails(t *testing.T) {
	_, help, _ := console{}.run("lock", "--help")
	before, after, _ := strings.Cut(help, "\nUsage:\n")
	if strings.Count(before, "\n") > 3 || !strings.Contains(after, "setsid") || !strings.Contains(after, "Exit codes") {
		t.Error(help)
	}
}
