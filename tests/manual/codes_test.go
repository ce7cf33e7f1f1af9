package manual_test

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const presalePrelude = `room=http://127.0.0.1:8080
loads=2
await_reread() {
  loads=$((loads + 1))
  until [ "$(grep -c 'codes loaded' gate.log)" -ge $loads ]; do kill -0 $!; sleep 0.05; done
}
enter() { curl -s -c "$1.jar" -d "code=$(grep ",$1\\b" "$2" | cut -d, -f1)" $room/.gate/code; }
poll() { curl -s -b "$1.jar" -X POST $room/.gate/poll; }
browse() { curl -sL -b "$1.jar" -c "$1.jar" -H 'Accept: text/html' -w 'status %{http_code}' "$room$2"; }
want() { got=$("${@:2}"); [[ $got == *"$1"* ]] || { echo "${*:2}: got $got, want $1"; exit 1; }; }
want_state() { want "\"state\":\"$1\"" "${@:2}"; }
`

// presaleChecks say what members and staff see after each block, in the page's order.
var presaleChecks = []struct{ block, check string }{
	{"--codes codes.csv", `want 'status 429' browse stranger /`},
	{"--open-at +1h", `want_state countdown enter Bob codes.csv; want_state admitted enter Sam staff.csv; want 'status 200' browse Sam /`},
	{"tier2.csv", `await_reread; want_state countdown enter Eve codes.csv`},
	{",Dee", `await_reread; want_state countdown enter Dee codes.csv`},
	{"/bob@", `await_reread; want_state code poll Bob`},
	{"/,Sam/", `await_reread; want 'status 429' browse Sam /`},
	{"--public", `want_state code browse stranger /; until grep -q 'only this gate asks for codes' gate.log; do kill -0 $!; sleep 0.05; done`},
	{"--shop", `want_state countdown browse stranger /; want_state admitted enter Kim staff.csv; want 'status 200' browse Kim /
		want 'Continue to join the queue' browse Ann '/.gate/code?to=/event'`},
}

// TestPresale runs the procedures of CODES.md, by the rules of TestGateGuide.
func TestPresale(t *testing.T) {
	start := installedPrograms(t)
	page, err := markdown.Read("CODES.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := []string{start + presalePrelude}
	checks := presaleChecks
	for _, b := range page.Blocks {
		if has(b, "background") { // kill must reach the program, not a subshell
			b.Code = "exec " + strings.TrimSpace(b.Code) + " 2> >(tee -a gate.log)\n"
		}
		step := commands(t, b)
		if has(b, "restart") {
			step = "kill $!; wait $!\n" + step
		}
		if len(checks) > 0 && strings.Contains(b.Code, checks[0].block) {
			step += "\n" + checks[0].check
			checks = checks[1:]
		}
		steps = append(steps, step)
	}
	if len(checks) > 0 {
		t.Fatalf("no block has %q", checks[0].block)
	}
	out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
	t.Log(out)
	compare(t, page.Blocks, strings.Split(out, separator)[1:])
}
