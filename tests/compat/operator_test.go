//go:build compat

package compat

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// counterIsNew tells a stored counter from one that starts from the clock, whose tokens are higher too.
const counterIsNew = "ticketing_counter_is_new"

// command runs a command line with the installed programs, and returns its output.
func (in *installation) command(line string, env []string, args ...string) string {
	in.t.Helper()
	words := strings.Fields(line)
	cmd := exec.CommandContext(in.t.Context(), filepath.Join(in.programs, words[0]), append(words[1:], args...)...)
	cmd.Env = append(env, "HOME="+in.home)
	out, err := cmd.CombinedOutput()
	if err != nil {
		in.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func (in *installation) expectMetric(f *fleet.Fleet, name string, want float64) {
	in.t.Helper()
	metrics, err := f.Members[0].Metrics()
	must(in.t, err)
	if got, ok := metrics[name]; !ok || got != want {
		in.t.Errorf("%s is %v, want %v; it exists: %v", name, got, want, ok)
	}
}

func (in *installation) checkVersions(step instruction) {
	if version := in.command(step.code("ticketingd"), nil); !strings.Contains(version, " "+latestVersion(in.t)+" ") {
		in.t.Fatalf("the installed version is %s", version)
	}
}

// install checks the settings beside the running programs.
func (in *installation) install(step instruction) {
	in.programs = *current
	for _, f := range in.fleets() {
		for _, n := range f.Members {
			in.command(step.code("ticketingd "), n.Settings())
		}
	}
	in.command(step.code("ticketing gate "), nil, in.gateFlags...)
}

func (in *installation) installReleased(instruction) { in.programs = *released }

func (in *installation) restartNodes(instruction) {
	for _, f := range in.standalone {
		must(in.t, f.Stop())
		start(in.t, f, in.programs)
	}
	in.expectStandaloneStateKept()
	in.restartMembers()
}

func (in *installation) restartGate(instruction) {
	must(in.t, in.gate.Stop())
	in.startGate()
	in.expectQueueKept()
}

// expectStandaloneStateKept checks the counters of both standalone nodes, and the cart of the one that has carts.
func (in *installation) expectStandaloneStateKept() {
	in.t.Helper()
	for _, f := range in.standalone {
		in.takeHigherToken(f)
		in.expectMetric(f, counterIsNew, 0)
	}
	if got := reserve(in.t, in.standalone[1], http.MethodGet, "cart", "").String(); got != in.cart {
		in.t.Errorf("with the daemon in %s, the standalone node's cart is %s; it was %s", in.programs, got, in.cart)
	}
}

// expectStateSurvivesAKill kills every node at once.
func (in *installation) expectStateSurvivesAKill() {
	for _, f := range in.fleets() {
		f.Kill()
	}
	for _, f := range in.fleets() {
		start(in.t, f, in.programs)
	}
	in.expectStandaloneStateKept()
	in.expectSaleContinues()
}
