package manual_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

// Buyers keep arriving from the end of the rehearsal until after the reset.
const gateGuidePrelude = `exec <<<door
browse() { curl -sL -c "$1.jar" -b "$1.jar" -H 'Accept: text/html' -H "X-Forwarded-For: 198.18.0.${1##*-}" -o "$1.html" -w '%{http_code}' "http://127.0.0.1:8080/${2-}"; }
must_enter() { [ "$(browse "$@")" = 200 ] && grep -q 'Directory listing' "$1.html" || { echo "$1 did not reach the shop"; exit 1; }; }
must_wait() { [ "$(browse "$1")" = 429 ] || { echo "$1 did not have to wait"; exit 1; }; }
arrive() { for i in {1..200}; do must_wait "buyer-$i"; [ ! -e scheduled ] || return 0; done; }
await_entry() { for _ in {1..600}; do [ "$(browse "$1")" != 200 ] || return 0; sleep 0.1; done; exit 1; }
await_room() { until curl -sf -o /dev/null "http://127.0.0.1:$1/.gate/health"; do sleep 0.05; done; }
stop_gate() { kill "$gate"; wait "$gate"; }
`

// gateOfTheDeployment stands in for the service, once GATE_FLAGS is set.
const gateOfTheDeployment = `stop_gate
eval "exec ticketing gate --data-dir sale ${GATE_FLAGS/--observe/}" &
await_port 8080; await_room 8080; await_entry buyer-248
`

// gateGuideChecks has what runs before and after a named block of the guides.
var gateGuideChecks = map[string]struct{ before, after string }{
	"staff": {before: "mkdir sale\n", after: "cp staff.csv ..; cd ..\n" + gateOfTheDeployment},
	"pause": {after: "must_wait buyer-249"},
	"schedule": {
		before: "arrive & crowd=$!\n",
		after: "touch scheduled; wait $crowd; must_wait buyer-250; ticketing semaphore show door --data-dir sale --json >door.json\n" +
			`grep -q '"shuffle": true' door.json; grep -q '"granted": 0' door.json`,
	},
	"controls": {after: "must_wait buyer-250; ticketing semaphore set door --data-dir sale --open-at now; await_entry buyer-250"},
	"close":    {after: "must_enter buyer-250"},
	"reopen":   {after: "await_entry buyer-251"},
}

// TestGateGuide follows GATE.md by the rules of TestTutorials, with the flags, the staff code and the site check of GATE-DEPLOYMENT.md.
// TestUnitsUnderSystemd in deploy follows both pages with the package and nginx.
func TestGateGuide(t *testing.T) {
	steps := []string{installedPrograms(t) + gateGuidePrelude}
	trial := gateBlocks(t, "GATE.md", "background", "pause")
	flags := gateBlocks(t, "GATE-DEPLOYMENT.md", "flags", "start")
	flags[0].Language = "sh" // systemd reads it as a shell would
	blocks := slices.Concat(trial, flags, gateBlocks(t, "GATE-DEPLOYMENT.md", "staff", "secret"), gateBlocks(t, "GATE.md", "pause", ""))
	here := strings.NewReplacer(
		"https://127.0.0.2 --shop-local --cookie-domain tickets.example.com", "http://127.0.0.1:8345",
		"https://tickets.example.com", "http://127.0.0.1:8080",
		"/var/lib/ticketing-gate", "sale",
		"--secret-file /etc/ticketing/gate-secret", "--data-dir sale",
		"2027-06-01", time.Now().AddDate(0, 0, 2).Format(time.DateOnly),
	)
	for i := range blocks {
		blocks[i].Code = here.Replace(blocks[i].Code)
		steps = append(steps, gateGuideStep(t, blocks[i]))
	}
	out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
	t.Log(out)
	compare(t, blocks, strings.Split(out, separator)[1:])
}

func gateGuideStep(t *testing.T, b markdown.Block) string {
	if b.Options["ports"] == "8080" {
		b.Code = "exec " + b.Code // kill must reach the program, not a subshell
		return commands(t, b) + "\ngate=$!; await_room 8080; must_enter buyer-247"
	}
	for name, check := range gateGuideChecks {
		if has(b, name) {
			return check.before + commands(t, b) + check.after
		}
	}
	return commands(t, b)
}

// gateBlocks returns the blocks of a page from the first with the option from, up to one with the option until or the end.
func gateBlocks(t *testing.T, path, from, until string) []markdown.Block {
	t.Helper()
	page, err := markdown.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	start := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return has(b, from) })
	if start < 0 {
		t.Fatalf("%s has no block %s", path, from)
	}
	end := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return has(b, until) })
	if end < 0 {
		end = len(page.Blocks)
	}
	return page.Blocks[start:end]
}

// The command takes most of a minute, so only TestGateGuide runs it.
func TestSiteCheckPrintsTheGuidesCommand(t *testing.T) {
	tested := gateBlocks(t, "GATE-DEPLOYMENT.md", "check", "")[0]
	page, err := markdown.Read("SITE-CHECK.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range page.Blocks {
		if block.Language == "sh" && block.Code != tested.Code {
			t.Errorf("no test runs %q", block.Code)
		}
	}
}

// The README's gate shows the pictured countdown to its first visitor, although no shop is running.
func TestGateOfTheReadme(t *testing.T) {
	start := installedPrograms(t)
	page, err := markdown.Read("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return strings.HasPrefix(b.Code, "ticketing gate ") })
	if i < 0 {
		t.Fatal("the README starts no gate")
	}
	gate := "{\n" + page.Blocks[i].Code + "} &\n"
	out := bash(t, isolated, start+gateGuidePrelude+gate+"await_port 8080; await_room 8080; must_wait buyer-1; cat buyer-1.html")
	if !strings.Contains(out, ">The sale has not started yet<") {
		t.Errorf("the first visitor sees no countdown:\n%s", out)
	}
}
