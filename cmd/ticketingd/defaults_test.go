package main

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	processes "github.com/ticketing-go/ticketing/bench/daemon"
)

func TestDefaults(t *testing.T) {
	cli, err := processes.Build(t.Context(), processes.CLI, t.TempDir())
	must(t, err)
	for name, play := range map[string]func(*site){
		"a killed node keeps a held seat, and says why": killedNode,
		"a cart survives a kill":                        killedCart,
		"a new disk gets higher tokens":                 newDisk,
		"a small counter is never raised":               storedCounter,
		"tokens rise after a detour":                    detour,
		"a restore is noticed, although tokens rise":    restoredDirectory,
		"a recovered directory needs no setting":        recoveredDirectory,
		"a killed cluster needs no second init":         killedCluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, cli)
			s.home = t.TempDir()
			play(s)
		})
	}
}

func killedNode(s *site) {
	s.start(0)
	s.awaitReady(0)
	servers := " --servers " + s.address(0)
	s.ticketing("acquire seat --lease 200 --wait 50" + servers)
	s.kill(0)
	s.start(0)
	if out, code := s.tryTicketing("acquire seat --wait 1" + servers); code == 0 {
		s.t.Fatalf("a second holder has token %s", out)
	}
	for _, command := range []string{"lock seat --wait 100" + servers + " -- true", "acquire seat --wait 100" + servers} {
		notice := s.firstLine(command)
		if !strings.Contains(notice, "grants no locks for another") || !strings.Contains(notice, "longer than --wait 1m40s") {
			s.t.Errorf("%s says %q", command, notice)
		}
	}
}

func killedCart(s *site) {
	api := processes.Loopback(s.ports[0].HTTP())
	cart := "http://" + api + "/v1/reservations/cart"
	s.settings = []string{"HTTP_BIND=" + api}
	s.start(0)
	s.awaitReady(0)
	s.request(http.MethodPut, cart, `{"keys": ["seat"], "lease_seconds": 900}`)
	s.kill(0)
	s.start(0)
	s.awaitReady(0)
	if got := s.request(http.MethodGet, cart, ""); !strings.Contains(got, `"state":"held"`) {
		s.t.Errorf("the cart is %s", got)
	}
}

func newDisk(s *site) {
	s.settings = []string{"GRACE=0"}
	s.highest = uint64(time.Now().UnixMicro()) - 1
	for _, isNew := range []bool{true, false, false} { // each restart skips the reserved tokens
		s.start(0)
		s.wantHigherToken(0)
		s.wantNewCounter(isNew, 0)
		s.kill(0)
	}
	must(s.t, os.RemoveAll(s.home+"/.local"))
	s.start(0)
	s.wantHigherToken(0)
	s.wantNewCounter(true, 0)
}

func storedCounter(s *site) {
	for _, persist := range []string{"PERSIST=tokens", "PERSIST=all"} {
		s.home, s.highest = s.t.TempDir(), 0
		s.settings = []string{persist, "FIRST_TOKEN=1"}
		s.start(0)
		s.awaitReady(0)
		s.stop(0)
		s.settings = nil
		s.start(0)
		s.wantHigherToken(0)
		if s.highest >= 1<<31 {
			s.t.Errorf("with %s, the counter has jumped to %d", persist, s.highest)
		}
		s.stop(0)
	}
}

func detour(s *site) {
	for _, persist := range []string{"PERSIST=tokens", "PERSIST=all"} {
		s.settings = []string{persist, "GRACE=0"}
		usual := s.t.TempDir()
		for _, s.home = range []string{usual, s.t.TempDir(), usual} {
			s.start(0)
			s.wantHigherToken(0)
			s.stop(0)
		}
	}
}

func restoredDirectory(s *site) {
	for _, persist := range []string{"PERSIST=tokens", "PERSIST=all"} {
		s.home = s.t.TempDir()
		backup, auditDir := s.t.TempDir(), s.t.TempDir()
		s.settings = []string{persist, "GRACE=0", "AUDIT_DIR=" + auditDir}
		// run reports whether the node has skipped an earlier token, which fires TicketingTokenFell.
		run := func() (alerts bool) {
			earlier := float64(s.highest)
			s.start(0)
			s.wantHigherToken(0)
			defer s.stop(0)
			return s.gauge("counter_found") < earlier && earlier < s.gauge("counter_raised_to")
		}
		run()
		must(s.t, exec.CommandContext(s.t.Context(), "cp", "-a", s.home+"/.local", backup).Run())
		for range 2 {
			if run() {
				s.t.Errorf("with %s, a restart looks like a restore", persist)
			}
		}
		if out := s.ticketing("audit " + auditDir); !testing.Short() && strings.Contains(out, "missing") {
			s.t.Errorf("with %s, restarts leave a gap: %s", persist, out)
		}
		s.home = backup
		if !run() {
			s.t.Errorf("with %s, the metrics hide the restore", persist)
		}
		if out, code := s.tryTicketing("audit " + auditDir); code != 1 || !strings.Contains(out, "outdated data directory") {
			s.t.Errorf("with %s, the audit exits with %d: %s", persist, code, out)
		}
	}
}

func recoveredDirectory(s *site) {
	former, recovered := s.t.TempDir(), s.t.TempDir()
	s.settings = []string{"DATA_DIR=" + former, "PERSIST=all", "FIRST_TOKEN=1"}
	s.start(0)
	s.wantHigherToken(0)
	s.stop(0)
	must(s.t, s.ticketingd("recover "+former+" "+recovered+" --first-token auto --grace 0"))
	s.settings = []string{"DATA_DIR=" + recovered}
	s.start(0)
	s.wantHigherToken(0)
}

func killedCluster(s *site) {
	s.highest = uint64(time.Now().UnixMicro()) - 1
	s.bootstrap()
	s.wantNewCounter(true, 0, 1, 2)
	servers := " --servers " + strings.TrimPrefix(s.cluster(), "CLUSTER=")
	s.ticketing("acquire held --lease 200 --wait 50" + servers)
	s.kill(0, 1, 2)
	s.start(0, 1, 2)
	s.awaitReady(0, 1, 2)
	out, code := s.tryTicketing("init --wait 50")
	if code == 0 || !strings.Contains(out, "needs no init after a restart") || !strings.Contains(out, "DATA_DIR=off") {
		s.t.Errorf("a second init exits with %d: %s", code, out)
	}
	if out, code := s.tryTicketing("acquire held --wait 1" + servers); code == 0 {
		s.t.Errorf("a second holder has token %s", out)
	}
	s.wantHigherToken(0)
	s.wantNewCounter(false, 0, 1, 2)
}

func (s *site) kill(nodes ...int) {
	for _, node := range nodes {
		must(s.t, s.nodes[node].Process.Kill())
		_ = s.nodes[node].Wait() // reports the signal
	}
}

// firstLine returns what a command first writes to its standard error, and then kills it.
func (s *site) firstLine(args string) string {
	cmd := exec.CommandContext(s.t.Context(), s.cli, strings.Fields(args)...)
	errs, err := cmd.StderrPipe()
	must(s.t, err, cmd.Start())
	line, err := bufio.NewReader(errs).ReadString('\n')
	must(s.t, err, cmd.Process.Kill())
	_ = cmd.Wait() // reports the signal
	return line
}

func (s *site) request(method, url, body string) string {
	request, err := http.NewRequestWithContext(s.t.Context(), method, url, strings.NewReader(body))
	must(s.t, err)
	response, err := http.DefaultClient.Do(request)
	must(s.t, err)
	content, err := io.ReadAll(response.Body)
	must(s.t, err, response.Body.Close())
	return string(content)
}

// gauge returns a metric of the first node, or 0 if it is absent.
func (s *site) gauge(name string) float64 {
	metrics := s.request(http.MethodGet, "http://"+processes.Loopback(s.ports[0].Admin)+"/metrics", "")
	_, rest, found := strings.Cut(metrics, "\nticketing_"+name+" ")
	if !found {
		return 0
	}
	printed, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(printed, 64)
	must(s.t, err)
	return value
}

// wantNewCounter checks whether any of the nodes reports that it has started the counter.
func (s *site) wantNewCounter(want bool, nodes ...int) {
	s.t.Helper()
	var metrics strings.Builder
	for _, node := range nodes {
		metrics.WriteString(s.request(http.MethodGet, "http://127.0.0.1:"+strconv.Itoa(s.ports[node].Admin)+"/metrics", ""))
	}
	if got := strings.Contains(metrics.String(), "\nticketing_counter_is_new 1\n"); got != want {
		s.t.Errorf("the counter is new: %v, want %v", got, want)
	}
}
