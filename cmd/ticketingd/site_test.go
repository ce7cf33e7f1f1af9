package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	processes "github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// exitTimeout is the exit code of `ticketing acquire` for a key that stays held.
const exitTimeout = 124

// site is three places for nodes on loopback, and the shell of their operator. Unlike a fleet of the
// drills, it leaves the settings and the directories to the test.
type site struct {
	t     *testing.T
	dir   string
	cli   string // the program ticketing
	ports []processes.Ports
	nodes [3]*exec.Cmd

	home     string   // if set, the nodes use their default directories in it
	settings []string // of every node's next start
	highest  uint64   // token so far
}

func newSite(t *testing.T, cli string) *site {
	ports, err := processes.FreePorts(3)
	must(t, err)
	return &site{t: t, dir: t.TempDir(), cli: cli, ports: ports}
}

// bootstrap returns when three members are ready, and have issued tokens.
func (s *site) bootstrap() {
	s.settings = []string{s.cluster()}
	s.start(0, 1, 2)
	s.ticketing("init --wait 50")
	s.awaitReady(0, 1, 2)
	s.wantHigherToken(0)
	s.wantHigherToken(0)
}

func (s *site) address(node int) string { return processes.Loopback(s.ports[node].Client) }

func (s *site) peer(node int) string { return processes.Loopback(s.ports[node].Peer) }

func (s *site) cluster() string {
	return "CLUSTER=" + s.address(0) + "," + s.address(1) + "," + s.address(2)
}

// path returns a node's data directory, or a file in it.
func (s *site) path(node int, names ...string) string {
	return filepath.Join(s.dir, fmt.Sprint("data-", node), filepath.Join(names...))
}

// moveAway moves a node's data directory, and returns its new path.
func (s *site) moveAway(node int) string {
	moved := filepath.Join(s.t.TempDir(), "old")
	must(s.t, os.Rename(s.path(node), moved))
	return moved
}

func (s *site) node(node int, overrides ...string) *exec.Cmd {
	own := []string{
		"BIND=" + s.address(node), "ADMIN_BIND=" + processes.Loopback(s.ports[node].Admin),
		"LOG_LEVEL=error",
	}
	if s.home == "" {
		own = append(own, "DATA_DIR="+s.path(node))
	} else {
		own = append(own, "HOME="+s.home)
	}
	return daemon(s.t, slices.Concat(own, s.settings, overrides))
}

// start returns when the nodes respond.
func (s *site) start(nodes ...int) {
	for _, node := range nodes {
		cmd := s.node(node)
		cmd.Stderr = s.t.Output()
		must(s.t, cmd.Start())
		s.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
		s.nodes[node] = cmd
	}
	s.await("/healthz", nodes)
}

func (s *site) stop(nodes ...int) {
	for _, node := range nodes {
		must(s.t, s.nodes[node].Process.Signal(syscall.SIGTERM), s.nodes[node].Wait())
	}
}

func (s *site) awaitReady(nodes ...int) { s.await("/readyz", nodes) }

func (s *site) await(route string, nodes []int) {
	s.t.Helper()
	deadline := time.After(realtime.Hang)
	for _, node := range nodes {
		for !s.passes(node, route) {
			select {
			case <-deadline:
				s.t.Fatalf("node %d fails %s", node, route)
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
}

func (s *site) passes(node int, route string) bool {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+processes.Loopback(s.ports[node].Admin)+route, nil)
	must(s.t, err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	must(s.t, response.Body.Close())
	return response.StatusCode == http.StatusOK
}

// refusal expects a node's start to fail, and returns its error.
func (s *site) refusal(node int, overrides ...string) *advice {
	s.t.Helper()
	cmd := s.node(node, overrides...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != settings.ExitFailure {
		s.t.Fatalf("the start ends with %v, want exit code %d: %s", err, settings.ExitFailure, out)
	}
	return &advice{t: s.t, rest: string(out)}
}

// ticketingd runs a subcommand of the daemon.
func (s *site) ticketingd(args string) error {
	out, err := daemon(s.t, []string{"TMPDIR=" + s.dir}, strings.Fields(args)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ticketingd %s: %w: %s", args, err, out)
	}
	return nil
}

func (s *site) tryTicketing(args string) (output string, code int) {
	cmd := exec.CommandContext(s.t.Context(), s.cli, strings.Fields(args)...)
	cmd.Env = []string{s.cluster()}
	out, _ := cmd.CombinedOutput() // the exit code tells
	return strings.TrimSpace(string(out)), cmd.ProcessState.ExitCode()
}

func (s *site) ticketing(args string) string {
	s.t.Helper()
	out, code := s.tryTicketing(args)
	if code != 0 {
		s.t.Fatalf("ticketing %s exits with %d: %s", args, code, out)
	}
	return out
}

// wantHigherToken acquires and releases a key as a client that lists only this node.
func (s *site) wantHigherToken(node int) {
	s.t.Helper()
	s.awaitReady(node)
	servers := " --servers " + s.address(node)
	printed := s.ticketing("acquire seat --lease 1 --wait 50" + servers)
	_, _ = s.tryTicketing("release seat " + printed + servers) // on a busy machine, the lease may have expired
	token, err := strconv.ParseUint(printed, 10, 64)
	must(s.t, err)
	if token <= s.highest {
		s.t.Fatalf("token %d follows token %d", token, s.highest)
	}
	s.highest = token
}

// advice is an error message that an operator reads from start to end.
type advice struct {
	t    *testing.T
	rest string // not yet read
}

// says reads on to the end of these words.
func (a *advice) says(words string) {
	a.t.Helper()
	_, rest, found := strings.Cut(a.rest, words)
	if !found {
		a.t.Fatalf("want %q in %q", words, a.rest)
	}
	a.rest = rest
}

func (a *advice) lacks(words string) {
	a.t.Helper()
	if strings.Contains(a.rest, words) {
		a.t.Fatalf("want no %q in %q", words, a.rest)
	}
}

// command reads on to a quoted command with this beginning, and returns it without the program's name.
func (a *advice) command(beginning string) string {
	a.t.Helper()
	a.says("`" + beginning)
	flags, _, _ := strings.Cut(a.rest, "`")
	_, subcommand, _ := strings.Cut(beginning, " ")
	return subcommand + flags
}
