package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestSpellingsOfOperatorCommands(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		precedesChange := r.URL.Path == "/semaphores/door" || r.URL.Path == "/keys/k"
		if r.Method == http.MethodGet && precedesChange {
			fmt.Fprint(w, "{}")
			return
		}
		body, _ := io.ReadAll(r.Body)
		http.Error(w, fmt.Sprintf("%s %s %s", r.Method, r.URL.RequestURI(), body), http.StatusConflict)
	}))
	defer node.Close()
	const set = `PATCH /semaphores/door {"capacity":10,"shuffle":true}`
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"semaphore set door --capacity 10 --shuffle", exitBad, set},
		{"semaphore set door --capacity 010 --shuffle", exitBad, set},
		{"semaphore set --shuffle=yes --capacity=10 door", exitBad, set},
		{"semaphore --capacity 10 set --shuffle door --", exitBad, set},
		{"semaphore close door --reason -json", exitBad, `{"reason":"-json"}`},
		{"semaphore close door --reason --", exitBad, `{"reason":"--"}`},
		{"semaphore close door --reason --help", exitBad, `{"reason":"--help"}`},
		{"reservation show -- -x --client shop", exitBad, "client=shop&id=-x"},
		{"key -- --help", exitBad, "GET /keys/--help"},
		{"key -", exitBad, "GET /keys/-"},
		{"key __complete", exitBad, "GET /keys/__complete"},
		{"release k --force --why gone --yes --token 1,000", exitBad, `POST /keys/k/release {"token":1000,"why":"gone"}`},
		{"semaphore close door --reason", exitUsage, "needs an argument"},
		{"semaphore set door --capacty 1", exitUsage, "did you mean --capacity?"},
		{"semaphore set door --capacity many", exitUsage, "whole number"},
		{"semaphore set door", exitUsage, "nothing to set"},
		{"reservation show -x", exitUsage, "put -- before"},
		{"keys -test.v", exitUsage, "unknown flag"},
		{"keys ---json", exitUsage, "bad flag syntax"},
		{"key a b", exitUsage, "ticketing key KEY"},
		{"key -5", exitUsage, "unknown flag -5"},
		{"keys -json", exitUsage, "unknown flag -json: did you mean --json?"},
		{"semaphore set door -capacity 10", exitUsage, "unknown flag -capacity: did you mean --capacity?"},
		{"semaphore set -capacity=10 door", exitUsage, "did you mean --capacity?"},
		{"semaphore purge door --yes -holders", exitUsage, "unknown flag -holders: did you mean --holders?"},
		{"keys -help", exitUsage, "did you mean --help?"},
		{"keys --json=true", exitBad, `{"exit_code":1,`},
		{"__complete keys --json --prefix=a --l", exitGood, "--limit"},
		{"__complete semaphore set door --capacity 5 --sh", exitGood, "--shuffle"},
		{"keys -h --nonsense", exitGood, "--prefix"},
	} {
		code, out, errs := console{"ADMIN_BIND": node.URL}.run(strings.Fields(c.line)...)
		if code != c.code || !strings.Contains(out+errs, c.says) {
			t.Errorf("ticketing %s: exit code %d, %q%q; want %d and %q", c.line, code, out, errs, c.code, c.says)
		}
	}
}

func TestHelpShowsFlagsWithTwoDashesAndOneDefault(t *testing.T) {
	twoDefaults := regexp.MustCompile(`(?m)^\s+(-., )?--.*default.*default`)
	oneDash := regexp.MustCompile(`(?m)^\s+-[a-z]{2}.*`)
	for todo := Tree().Commands(); len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		path := todo[0].CommandPath()
		if todo[0].Hidden {
			continue
		}
		code, out, _ := console{}.run(append(strings.Fields(path)[1:], "--help")...)
		if code != exitGood || !strings.Contains(out, "--help") || oneDash.MatchString(out) || twoDefaults.MatchString(out) {
			t.Errorf("%s --help: exit code %d:\n%s", path, code, out)
		}
	}
}
