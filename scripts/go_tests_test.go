package scripts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const sampleTests = `package sample

import "testing"

func TestGood(t *testing.T)    { t.Run("case", func(*testing.T) {}) }
func TestSkipped(t *testing.T) { t.Log("a log line"); t.Skip("needs a tool") }
func TestBroken(t *testing.T)  { t.Error("the cause") }
`

func TestGoTestsAreCounted(t *testing.T) {
	if _, err := exec.LookPath("gotestsum"); err != nil {
		t.Skip("needs gotestsum, which scripts/test installs")
	}
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module sample\n", "sample_test.go": sampleTests} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, arguments, says, totals string }{
		{"all pass", ". -skip Broken", " 1 skipped: needs a tool\n", "2 passed, 0 failed, 1 skipped"},
		{"one fails", ".", "the cause", "2 passed, 1 failed, 1 skipped"},
		{"none matches", ". -run Nothing", "no test to run", "0 passed, 1 failed, 0 skipped"},
		{"all skip", ". -run Skipped", "has skipped all its tests", "0 passed, 1 failed, 1 skipped"},
		{"no package", `""`, "no package", "0 passed, 1 failed, 0 skipped"},
		{"a missing package", "./gone", "gone", "0 passed, 2 failed, 0 skipped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			out, err := runSteps(t, `. scripts/go-tests.sh; cd "$DIR"; is alone a 'go_tests `+c.arguments+`'`, "DIR="+dir)
			expectTotals(t, out, err, c.totals)
			if !strings.Contains(out, c.says) {
				t.Errorf("the output lacks %q:\n%s", c.says, out)
			}
		})
	}
}

func TestScriptsRemoveTheCallersSettings(t *testing.T) {
	cmd := exec.Command("bash", "-uc", ". scripts/clean-env.sh && env")
	cmd.Env = append(cmd.Environ(), "DATA_DIR=leak", "cluster=leak", "TICKETING_ADDR=leak", "ticketing_bind=leak", "TICKETING_TOOLS=kept")
	out, err := cmd.Output()
	if err != nil || strings.Contains(string(out), "=leak\n") || !strings.Contains(string(out), "TICKETING_TOOLS=kept\n") {
		t.Errorf("%v; want no variable with the value leak, and TICKETING_TOOLS", err)
	}
}

func TestNoLineEndingIsConvertedInAClone(t *testing.T) {
	if exec.Command("git", "ls-files", "--error-unmatch", "go.mod").Run() != nil {
		t.Skip("needs a git clone")
	}
	dir := t.TempDir()
	files := []string{"scripts/test", "deploy/Dockerfile", "README.md", "tests/manual/testdata/released-links.txt"}
	checkout := exec.Command("git", "-c", "core.autocrlf=true", "-c", "core.eol=crlf", "checkout-index", "--prefix", dir+"/")
	checkout.Args = append(checkout.Args, files...)
	if out, err := checkout.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range files {
		if strings.Contains(readText(t, filepath.Join(dir, name)), "\r") {
			t.Errorf("Git for Windows would give %s CRLF", name)
		}
	}
}
