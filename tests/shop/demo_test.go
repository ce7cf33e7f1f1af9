package shop_test

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// A demo is a shop that starts its own node.
type demo struct {
	*daemon.Process
	home string // also its directory for temporary files
}

// launchDemo gives the shop a PATH of one directory, and a setting that the node must not inherit.
func launchDemo(t *testing.T, shop, path string) demo {
	home := t.TempDir()
	env := []string{"PATH=" + path, "HOME=" + home, "TMPDIR=" + home, "TICKETING_CLUSTER=invalid"}
	return demo{launchShop(t, daemon.Options{Bin: shop, Args: []string{"-open-in", "0"}, Env: env}), home}
}

func (d demo) expectNoFiles(t *testing.T) {
	t.Helper()
	left, err := os.ReadDir(d.home)
	must(t, err)
	if len(left) > 0 {
		t.Errorf("the shop has left %v behind", left)
	}
}

func (d demo) isNodeListening(t *testing.T) bool {
	t.Helper()
	printed := regexp.MustCompile(`Dashboard: http://(\S+)\n`).FindStringSubmatch(d.Log())
	if printed == nil {
		t.Fatal("the shop has printed no dashboard address")
	}
	conn, err := net.Dial("tcp", printed[1])
	if err != nil {
		return false
	}
	must(t, conn.Close())
	return true
}

func serverDirectory(t *testing.T) string { return filepath.Dir(program(t, buildServer)) }

// The copy is made as the shop's README says.
func TestACopyBuildsSellsAndPassesItsTests(t *testing.T) {
	t.Parallel()
	root, err := os.Getwd()
	must(t, err)
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(example)))
	path := serverDirectory(t) + string(os.PathListSeparator) + os.Getenv("PATH")
	for _, args := range [][]string{
		{"mod", "edit", "-replace", "github.com/ticketing-go/ticketing=" + root},
		{"build", "-o", "copy", "."},
		{"test", "-count=1", "-run", "^(TestOneCommand|TestRulesOfTheSale)$", "."},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "PATH="+path)
		output, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(output), "no tests to run") {
			t.Fatalf("go %v: %v\n%s", args, err, output)
		}
	}

	shop := launchDemo(t, filepath.Join(dir, "copy"), serverDirectory(t))
	buyer := newVisitor(t, awaitShop(t, shop.Process))
	buyer.await("seats", "join")
	buyer.expect("cart", "", "reserve", 7)
	buyer.expect("bought", "", "pay", 7)
}

func TestTheDemoLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	for _, ending := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGKILL} {
		t.Run(ending.String(), func(t *testing.T) {
			if ending == syscall.SIGKILL && runtime.GOOS != "linux" {
				t.Skip("only Linux ends a child with its parent")
			}
			if ending == syscall.SIGHUP && signal.Ignored(ending) {
				// Under nohup, the shop would inherit that the signal is ignored. It inherits no handler.
				handled := make(chan os.Signal, 1) // signal.Notify does not block
				signal.Notify(handled, ending)
				defer signal.Stop(handled)
			}
			shop := launchDemo(t, program(t, buildShop), serverDirectory(t))
			awaitShop(t, shop.Process)
			if !shop.isNodeListening(t) {
				t.Fatal("no node listens")
			}
			must(t, shop.Signal(ending))
			eventually(t, "the end of the shop and its node", func() bool { return !shop.Alive() && !shop.isNodeListening(t) })
			if ending != syscall.SIGKILL {
				shop.expectNoFiles(t)
			}
		})
	}
}

// This test is not parallel, because a concurrent fork could keep the script open for writing, which fails its start.
func TestTheDemoExplainsAMissingOrFailingServer(t *testing.T) {
	failing := t.TempDir()
	must(t, os.WriteFile(filepath.Join(failing, "ticketingd"), []byte("#!/bin/sh\necho unknown flag >&2\nexit 2\n"), 0o700))
	for path, want := range map[string]string{
		t.TempDir(): "ticketingd is not on PATH; run `go install ./cmd/ticketingd`",
		failing:     "ticketingd has not started; the shop needs release 1.22.0 or later. Its log:\nunknown flag",
	} {
		shop := launchDemo(t, program(t, buildShop), path)
		if got := awaitRefusal(t, shop.Process); !strings.Contains(got, want) {
			t.Errorf("the shop says %q, want %q", got, want)
		}
		shop.expectNoFiles(t)
	}
}
