package manual_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

const (
	scriptTimeout = 8 * time.Minute // covers a cold build cache
	separator     = "--- next block ---"
	// succeeded follows a block, because bash -e goes on after a chain of && has stopped early.
	succeeded = "test $? = 0\n"

	// await_port fails as soon as the latest background command has exited.
	prelude = `ip link set lo up
await_port() { until (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; do kill -0 $!; sleep 0.05; done; }
`
)

// isolated gives a command its own loopback interface, so that the default ports are free, and ends all its processes with it.
var isolated = []string{"unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"}

// TestTutorials runs the code blocks of each page in one shell, as a reader would. A block's info string decides what happens:
//
//	sh             run it; every command must succeed
//	sh background  run it as if in another terminal
//	sh ports=A,B   afterwards, wait until these ports accept connections
//	sh downloads   also run it beforehand with the network, to fill the module cache
//	sh skip        do not run it
//	go file=NAME   save it
//	text           the previous block must print these lines in order; … matches anything within a line, and a token of 16 digits any other
func TestTutorials(t *testing.T) {
	slow.Test(t) // builds the programs
	needsNamespaces(t)
	for _, path := range []string{"../README.md", "GETTING-STARTED.md"} {
		t.Run(filepath.Base(path), func(t *testing.T) {
			page, err := markdown.Read(path)
			if err != nil {
				t.Fatal(err)
			}
			download(t, page.Blocks)
			// The namespace has no network, so the module cache serves as the proxy.
			steps := []string{prelude + `export GOSUMDB=off GOPROXY="file://$(go env GOMODCACHE)/cache/download"`}
			for _, b := range page.Blocks {
				steps = append(steps, commands(t, b))
			}
			out := bash(t, isolated, strings.Join(steps, "\necho '"+separator+"'\n"))
			t.Log(out)
			compare(t, page.Blocks, strings.Split(out, separator)[1:])
		})
	}
}

// needsNamespaces skips a test on a system that cannot run an isolated command.
func needsNamespaces(t *testing.T) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), isolated[0], slices.Concat(isolated[1:], []string{"true"})...).CombinedOutput(); err != nil {
		t.Skipf("needs Linux namespaces: %v: %s", err, out)
	}
}

// installedPrograms returns the start of an isolated script that has both programs on its PATH, and runs in an empty directory.
func installedPrograms(t *testing.T) string {
	t.Helper()
	slow.Test(t) // builds the programs
	needsNamespaces(t)
	programs := t.TempDir()
	for _, pkg := range []string{daemon.Product, daemon.CLI} {
		if _, err := daemon.Build(t.Context(), pkg, programs); err != nil {
			t.Fatal(err)
		}
	}
	return prelude + `PATH="` + programs + `:$PATH"; cd "$(mktemp -d)"` + "\n"
}

func has(b markdown.Block, option string) bool {
	_, ok := b.Options[option]
	return ok
}

// download fetches the modules that the blocks need.
func download(t *testing.T, blocks []markdown.Block) {
	t.Helper()
	steps := []string{"go mod download", `repo=$PWD; cd "$(mktemp -d)"`}
	for _, b := range blocks {
		if has(b, "file") || has(b, "downloads") {
			steps = append(steps, commands(t, b))
		}
	}
	bash(t, nil, strings.Join(steps, "\n"))
}

// commands translates a block into shell commands.
func commands(t *testing.T, b markdown.Block) string {
	t.Helper()
	switch {
	case b.Language == "" || b.Language == "text" || has(b, "skip"):
		return ""
	case has(b, "file"):
		return fmt.Sprintf("cat >%s <<'END_OF_FILE'\n%sEND_OF_FILE", b.Options["file"], b.Code)
	case b.Language != "sh":
		t.Fatalf("cannot run this %s block; give it file=NAME and a command:\n%s", b.Language, b.Code)
	}
	code := b.Code
	if has(b, "background") {
		code = "{\n" + code + "} &\n"
	}
	code += succeeded
	if has(b, "ports") {
		code += fmt.Sprintf("for port in %s; do await_port $port; done", strings.ReplaceAll(b.Options["ports"], ",", " "))
	}
	return code
}

// bash runs a script at the root of the repository, and returns its output.
func bash(t *testing.T, wrapper []string, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), scriptTimeout)
	defer cancel()
	args := slices.Concat(wrapper, []string{"bash", "-euc", `trap 'echo "failed: $BASH_COMMAND"' ERR` + "\n" + script})
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.WaitDelay = "..", 10*time.Second
	cmd.Env = append(cmd.Environ(), "TMPDIR="+t.TempDir(), "GOBIN="+t.TempDir(), "no_proxy=127.0.0.1,"+os.Getenv("no_proxy"))
	cmd.Env = append(cmd.Env, testenv.NewHome(t)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// compare checks each text block against the output of the block before it.
func compare(t *testing.T, blocks []markdown.Block, outputs []string) {
	t.Helper()
	compared := 0
	for i, b := range blocks {
		if b.Language != "text" {
			continue
		}
		compared++
		if !b.Matches(outputs[i-1]) {
			t.Errorf("%sprinted:%s\nbut the page shows:\n%s", blocks[i-1].Code, outputs[i-1], b.Code)
		}
	}
	if compared == 0 {
		t.Error("the page shows no output to compare")
	}
}
