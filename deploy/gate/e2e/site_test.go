// Package e2e tests the proxy configurations of deploy/gate with real proxies, gates and servers. With the build tags that
// scripts/pretix, scripts/shops and scripts/wordpress set, it also puts them in front of real shops.
package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

const (
	patience   = 2 * time.Minute
	adminToken = "admin-token-of-the-test"
	gateSecret = "cookie-secret-of-the-test"
)

var buildDir string

func TestMain(m *testing.M) {
	var err error
	buildDir, err = os.MkdirTemp("", "ticketing-e2e")
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	defer func() { _ = os.RemoveAll(buildDir) }()
	testenv.Clear()
	m.Run()
}

var (
	buildServer = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.Product, buildDir) })
	buildCLI    = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.CLI, buildDir) })
)

func program(t *testing.T, build func() (string, error)) string {
	t.Helper()
	slow.Test(t) // starts proxies, gates and servers
	path, err := build()
	check(t, err)
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for !done() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", patience, what)
		}
		<-time.After(50 * time.Millisecond)
	}
}

func freeAddress(t *testing.T) string {
	t.Helper()
	ports, err := daemon.FreePorts(1)
	check(t, err)
	return daemon.Loopback(ports[0].Client)
}

func output(t *testing.T, env []string, name string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, &stderr)
	}
	return out
}

// start runs a process until the test ends, and shows its log after a failure.
func start(t *testing.T, o daemon.Options) *daemon.Process {
	t.Helper()
	p, err := daemon.Start(o)
	check(t, err)
	endWithTest(t, o.Bin, p)
	return p
}

// startWorkers starts a process that forks, and kills its whole group at the end.
func startWorkers(t *testing.T, env []string, name string, args ...string) *daemon.Process {
	t.Helper()
	p := start(t, daemon.Options{Bin: name, Args: args, Env: env})
	t.Cleanup(func() { _ = syscall.Kill(-p.PID, syscall.SIGKILL) }) // it may have ended
	return p
}

// runGate is start for a gate, and returns when it accepts connections.
func runGate(t *testing.T, env, flags []string) *daemon.Process {
	t.Helper()
	p, err := launch.Gate(t.Context(), daemon.Options{Bin: program(t, buildCLI), Args: flags, Env: env})
	check(t, err)
	endWithTest(t, "gate", p)
	return p
}

func endWithTest(t *testing.T, name string, p *daemon.Process) {
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			log := p.Log()
			t.Logf("%s:\n%s", name, log[max(0, len(log)-3000):])
		}
	})
}

// awaitStatus waits until p responds to a GET of url with the status.
func awaitStatus(t *testing.T, p *daemon.Process, url string, status int) {
	t.Helper()
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	await(t, fmt.Sprint(status, " from ", url), func() bool {
		check(t, p.EndedByItself())
		response, err := client.Get(url)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == status
	})
}

// awaitGate waits until the proxy p leads to a gate.
func awaitGate(t *testing.T, p *daemon.Process, address string) {
	t.Helper()
	awaitStatus(t, p, "http://"+address+"/.gate/poll", http.StatusMethodNotAllowed)
}

// site is a room for one buyer at a time: a front proxy, its gates and their servers.
type site struct {
	addresses
	t         *testing.T
	proxy     front
	servers   *fleet.Fleet
	gateFlags []string
	processes [reservedGate + 1]*daemon.Process // of the gates
}

func startSite(t *testing.T, f front, nodes int, shop string, gateFlags ...string) *site {
	t.Helper()
	proxy := lookPath(t, f.program)
	s := &site{t: t, front: freeAddress(t), shop: shop, gates: []string{freeAddress(t), freeAddress(t)}}
	s.proxy, s.release = f, f.release
	s.edits = f.edits
	s.applied = map[string]bool{}
	if f.reserves {
		s.gates = append(s.gates, freeAddress(t))
	}
	s.servers = startDoor(t, nodes)

	var apis []string
	for _, node := range s.servers.Members {
		apis = append(apis, node.HTTP)
	}
	mode := []string{"--forward-auth"}
	switch {
	case f.includes:
		mode = []string{"--shop=http://" + wayBack(s.front), "--shop-local"}
	case f.balancesOnly:
		mode = []string{"--shop=http://" + shop}
	}
	s.gateFlags = slices.Concat(mode, []string{"--ticketing", strings.Join(apis, ",")}, gateFlags)
	for i := range s.gates {
		s.startGate(i)
	}
	awaitGate(t, f.start(t, proxy, s.addresses), s.front)
	s.wantEditsApplied(t)
	return s
}

// startDoor starts servers whose semaphore "door" has one permit.
func startDoor(t *testing.T, nodes int) *fleet.Fleet {
	t.Helper()
	s := &site{t: t}
	var err error
	s.servers, err = fleet.New(fleet.Options{
		Bin: program(t, buildServer), Nodes: nodes, Dir: t.TempDir(), HTTP: true, Env: []string{"ADMIN_TOKEN=" + adminToken},
	})
	check(t, err)
	t.Cleanup(s.servers.Kill)
	check(t, s.servers.Start(t.Context()))
	await(t, "the semaphore", func() bool {
		_, err := s.leader().Semaphore(http.MethodPatch, "door", `{"capacity": 1}`)
		return err == nil
	})
	return s.servers
}

func gateEnv(servers *fleet.Fleet) []string {
	return []string{"TICKETING_GATE_SECRET=" + gateSecret, "TICKETING_CLIENT_TOKEN=" + servers.Token}
}

func (s *site) startGate(i int, env ...string) {
	s.t.Helper()
	s.processes[i] = runGate(s.t, append(gateEnv(s.servers), env...), append([]string{"--listen", s.gates[i]}, s.gateFlags...))
}

// killGate returns once the proxy has closed its connections to the gate. A request that it sent on one would count as in progress,
// and might fail.
func (s *site) killGate(i int) {
	s.t.Helper()
	s.processes[i].Kill()
	awaitDisconnected(s.t, s.gates[i])
}

func awaitDisconnected(t *testing.T, gate string) {
	t.Helper()
	// A row has the remote address and the state in hexadecimal. 01 is ESTABLISHED, and 08 is CLOSE_WAIT.
	connected := regexp.MustCompile(fmt.Sprintf(`:%04X (01|08) `, netip.MustParseAddrPort(gate).Port()))
	await(t, "no connection to the killed gate", func() bool {
		sockets, _ := os.ReadFile("/proc/net/tcp") // Linux only
		return !connected.Match(sockets)
	})
}

// control changes the semaphore.
func (s *site) control(controls string) {
	s.t.Helper()
	_, err := s.leader().Semaphore(http.MethodPatch, "door", controls)
	check(s.t, err)
}

func (s *site) wantRoom(inside, waiting int) {
	s.t.Helper()
	await(s.t, fmt.Sprint(inside, " inside and ", waiting, " waiting"), func() bool {
		door, err := s.leader().Semaphore(http.MethodGet, "door", "")
		return err == nil && door.Held+door.Offered == inside && door.Waiting == waiting
	})
}

func (s *site) leader() *fleet.Node {
	s.t.Helper()
	if len(s.servers.Members) == 1 {
		return s.servers.Members[0]
	}
	var leader *fleet.Node
	await(s.t, "a leader", func() bool {
		leader = s.servers.Leader()
		return leader != nil
	})
	return leader
}
