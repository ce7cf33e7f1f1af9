package browser

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// releasedPackage is the folder of the package script in the latest release.
const releasedPackage = "gate/internal/script"

const scriptPrinter = `package main

import (
	"os"

	"released/script"
)

func main() { os.Stdout.Write(script.Source) }
`

// TestReleasedScript stands for a page that has been open since before an upgrade.
func TestReleasedScript(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	script := buildReleasedScript(t)
	for client, source := range clients {
		for name, scenario := range map[string]func(*room){
			"an order":                   oneOrder,
			"a refusal after a redirect": refusalAfterRedirect,
			"a confirmation left open":   confirmationLeftOpen,
		} {
			t.Run(client+"/"+name, func(t *testing.T) {
				r := newRoom(t, page)
				var served atomic.Bool
				r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
					if req.URL.Path != "/.gate/gate.js" {
						gate.ServeHTTP(w, req)
						return
					}
					served.Store(true)
					w.Header().Set("Content-Type", "text/javascript")
					_, _ = w.Write(script)
				})
				r.queued = true
				r.openStorefront(source)
				gatetest.Equal(t, "the page has loaded the released script", served.Load(), true)
				scenario(r)
			})
		}
	}
}

// buildReleasedScript needs a clone that has the release's commit.
func buildReleasedScript(t *testing.T) []byte {
	dir := t.TempDir()
	gatetest.Must(t, os.Mkdir(filepath.Join(dir, "script"), 0o700))
	write := func(name string, content []byte) {
		gatetest.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	tree := latestRelease(t) + ":" + releasedPackage
	names := commandOutput(t, "git", "ls-tree", "--full-tree", "--name-only", tree)
	for name := range strings.FieldsSeq(string(names)) {
		write("script/"+name, commandOutput(t, "git", "show", tree+"/"+name))
	}
	write("go.mod", []byte("module released\n\ngo 1.24\n"))
	write("main.go", []byte(scriptPrinter))
	return commandOutput(t, "go", "-C", dir, "run", ".")
}

// latestRelease returns the last commit that scripts/compat lists.
func latestRelease(t *testing.T) string {
	compat, err := os.ReadFile("../../../scripts/compat")
	gatetest.Must(t, err)
	match := regexp.MustCompile(`(?m)^releases=\(.* (\w+)\)`).FindSubmatch(compat)
	if match == nil {
		t.Fatal("scripts/compat lists no release")
	}
	return string(match[1])
}

func commandOutput(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var diagnostics strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &diagnostics
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &diagnostics)
	}
	return out
}
