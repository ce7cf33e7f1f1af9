package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

type shown struct {
	Clients     map[string][]string `json:"clients"`
	Admin       []string            `json:"admin"`
	PIDs        []int               `json:"pids"`
	Fingerprint string              `json:"identity_fingerprint"`
}

// program is a running cluster, as a harness sees it.
type program struct {
	t     *testing.T
	cmd   *exec.Cmd
	in    io.WriteCloser
	lines chan string
}

func build(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, program := range []string{daemon.Product, daemon.CLI, "github.com/ticketing-go/ticketing/bench/daemon/cluster"} {
		if _, err := daemon.Build(t.Context(), program, dir); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func start(t *testing.T, bin string, args ...string) *program {
	t.Helper()
	return startForPeople(t, bin, append(args, "--json")...)
}

func startForPeople(t *testing.T, bin string, args ...string) *program {
	t.Helper()
	p := &program{t: t, lines: make(chan string, 16)} // more lines than a test has changes
	p.cmd = exec.Command("../../../scripts/cluster", args...)
	p.cmd.Env = append(os.Environ(), "BIN_DIR="+bin)
	p.cmd.Stderr = os.Stderr
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // of a test that has failed; its nodes end with it
		if p.cmd.ProcessState == nil {
			_ = p.end()
		}
	})
	go func() { // ends with the program
		for s := bufio.NewScanner(out); s.Scan(); {
			p.lines <- s.Text()
		}
		close(p.lines)
	}()
	return p
}

func (p *program) next(within time.Duration) (s shown) {
	p.t.Helper()
	select {
	case line := <-p.lines:
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			p.t.Fatalf("%q: %v", line, err)
		}
	case <-time.After(within):
		p.t.Fatalf("nothing printed for %v", within)
	}
	return s
}

// end ends the program by SIGTERM, or else by force.
func (p *program) end() error {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	late := time.AfterFunc(realtime.Hang, func() { _ = p.cmd.Process.Kill() })
	defer late.Stop()
	return p.cmd.Wait()
}

func (p *program) stop(last shown) {
	p.t.Helper()
	if err := p.end(); err != nil {
		p.t.Errorf("after SIGTERM: %v", err)
	}
	for slot, pid := range last.PIDs {
		if err := syscall.Kill(pid, 0); err != syscall.ESRCH {
			p.t.Errorf("slot %d: process %d is left", slot, pid)
		}
	}
}

// The commands that are printed for people work as they stand.
func TestPrintedCommands(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the programs and runs a cluster")
	}
	bin := build(t)
	p := startForPeople(t, bin)
	for _, c := range []struct{ name, want string }{{"lock: ", "locked\n"}, {"members: ", "voter"}} { // as they are printed
		command, found := "", false
		for !found {
			select {
			case line, open := <-p.lines:
				if !open {
					t.Fatalf("no line begins with %q", c.name)
				}
				command, found = strings.CutPrefix(line, c.name)
			case <-time.After(realtime.Hang):
				t.Fatalf("no line begins with %q", c.name)
			}
		}
		cmd := exec.Command("sh", "-c", command)
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v, %q; want %q", command, err, out, c.want)
		}
	}
	if err := p.end(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

var pages = &http.Client{Timeout: realtime.Hang}

func ready(t *testing.T, admin string) bool {
	resp, err := pages.Get("http://" + admin + "/readyz")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(realtime.Hang); !ok(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("still not: " + what)
		}
	}
}

func TestDialogue(t *testing.T) {
	bin, data := build(t), filepath.Join(t.TempDir(), "data")
	p := start(t, bin, "--data", data)
	first := p.next(realtime.Hang)
	if len(first.Clients["v1"]) != 3 || len(first.Admin) != 3 || len(first.PIDs) != 3 || len(first.Fingerprint) != 64 {
		t.Fatalf("shows %+v", first)
	}
	syscall.Kill(first.PIDs[1], syscall.SIGKILL)
	until(t, "slot 1 is dead", func() bool { return syscall.Kill(first.PIDs[1], 0) == syscall.ESRCH })
	fmt.Fprintln(p.in, "restart 1")
	second := p.next(realtime.Hang)
	if second.PIDs[1] == first.PIDs[1] || second.PIDs[0] != first.PIDs[0] || second.Admin[1] != first.Admin[1] {
		t.Errorf("after a restart %+v, before %+v", second, first)
	}
	until(t, "slot 1 is ready", func() bool { return ready(t, second.Admin[1]) })
	// A node that lives is killed first; nonsense changes nothing.
	fmt.Fprintln(p.in, "restart 7")
	fmt.Fprintln(p.in, "restart 2")
	third := p.next(realtime.Hang)
	if third.PIDs[2] == second.PIDs[2] {
		t.Errorf("slot 2 was not restarted: %+v", third)
	}
	until(t, "slot 2 is ready", func() bool { return ready(t, third.Admin[2]) })
	p.stop(third)
	// With the same data the same cluster goes on.
	p = start(t, bin, "--data", data, "--supervise", "0.1")
	again := p.next(realtime.Hang)
	if again.Fingerprint != first.Fingerprint || again.Clients["v1"][0] != first.Clients["v1"][0] {
		t.Errorf("started again: %+v, before %+v", again, first)
	}
	syscall.Kill(again.PIDs[0], syscall.SIGKILL)
	last := p.next(realtime.Hang)
	if last.PIDs[0] == again.PIDs[0] {
		t.Errorf("a supervised node was not started again: %+v", last)
	}
	until(t, "slot 0 is ready", func() bool { return ready(t, last.Admin[0]) })
	p.stop(last)
}
