//go:build compat

package compat

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/launch"
)

const (
	wholeLogBytes    = 1 << 30
	newCounterDigits = 16
	// counterIsNew tells a stored counter from one that starts from the clock, whose tokens are higher too.
	counterIsNew = "ticketing_counter_is_new"
)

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

// expectStatus reads from an admin port, with a header unless that is empty.
func (in *installation) expectStatus(want int, url, header string) {
	in.t.Helper()
	request, err := http.NewRequestWithContext(in.t.Context(), http.MethodGet, url, nil)
	must(in.t, err)
	request.Close = true
	if name, value, ok := strings.Cut(header, ": "); ok {
		request.Header.Set(name, value)
	}
	await(in.t, "a leader for "+url, func() bool {
		response, err := http.DefaultClient.Do(request)
		must(in.t, err)
		must(in.t, response.Body.Close())
		switch response.StatusCode {
		case want:
			return true
		case http.StatusServiceUnavailable, http.StatusBadGateway:
		default:
			in.t.Fatalf("%s with the header %q: %s, want %d", url, header, response.Status, want)
		}
		return false
	})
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
	if version := in.command(step.code("ticketingd"), nil); !strings.Contains(version, " "+stepsFrom+" ") {
		in.t.Fatalf("the installed version is %s", version)
	}
}

// tryNarrowTokens tries the step's alternative on a node of its own. restartNodes checks the wide tokens.
func (in *installation) tryNarrowTokens(step instruction) {
	f, err := fleet.New(fleet.Options{Nodes: 1, Dir: in.t.TempDir(), Home: in.t.TempDir(), Env: []string{step.code("FIRST_TOKEN")}})
	must(in.t, err)
	defer f.Kill()
	start(in.t, f, *current)
	if token := acquire(in.t, connect(in.t, f), "seat", 1); token > math.MaxInt32 {
		in.t.Errorf("the token %d does not fit in 32 bits", token)
	}
}

// sendAdminToken changes the scripts while the release runs, which serves them with and without the token.
func (in *installation) sendAdminToken(step instruction) {
	in.header = strings.Replace(step.code("Authorization"), "TOKEN", strings.TrimPrefix(adminToken, "ADMIN_TOKEN="), 1)
	for _, f := range in.fleets() {
		keys := "http://" + f.Members[0].Admin + "/keys"
		in.expectStatus(http.StatusOK, keys, "")
		in.expectStatus(http.StatusOK, keys, in.header)
	}
}

func (in *installation) chooseDefaultDirectories(step instruction) {
	in.stateDir = strings.Replace(step.code("~/"), "~", in.home, 1)
}

// install checks the settings beside the running programs. Neither they nor the checks have made a data directory.
func (in *installation) install(step instruction) {
	in.programs = *current
	for _, f := range in.fleets() {
		for _, n := range f.Members {
			in.command(step.code("ticketingd "), n.Settings())
		}
	}
	in.command(step.code("ticketing gate "), nil, in.gateFlags...)
	if _, err := os.Stat(in.stateDir); !errors.Is(err, fs.ErrNotExist) {
		in.t.Fatalf("%s exists before any restart: %v", in.stateDir, err)
	}
}

func (in *installation) restartNodes(instruction) {
	for _, f := range in.standalone {
		must(in.t, f.Stop())
		start(in.t, f, in.programs)
		if token := in.takeHigherToken(f); len(fmt.Sprint(token)) != newCounterDigits {
			in.t.Errorf("the token %d of a new counter does not have %d digits", token, newCounterDigits)
		}
		in.expectMetric(f, counterIsNew, 1)
	}
	in.restartMembers()
}

// restartGate begins a new sale, because the release has kept nothing.
func (in *installation) restartGate(instruction) {
	must(in.t, in.gate.Stop())
	in.startGate()
	in.visitors, in.places = nil, nil
	for range 3 {
		in.addVisitor()
	}
}

// loggedDirectory returns the default data directory that a node or gate has named in its log.
func (in *installation) loggedDirectory(log string) string {
	in.t.Helper()
	dir := regexp.MustCompile(regexp.QuoteMeta(in.stateDir) + `/[\w.-]+`).FindString(log)
	if dir == "" {
		in.t.Fatalf("no directory in %s is named in:\n%s", in.stateDir, log)
	}
	return dir
}

func (in *installation) expectAdminTokenNeeded() {
	for _, f := range in.fleets() {
		admin := "http://" + f.Members[0].Admin
		in.expectStatus(http.StatusUnauthorized, admin+"/keys", "")
		in.expectStatus(http.StatusOK, admin+"/keys", in.header)
		for _, path := range []string{"/readyz", "/status", "/metrics"} {
			in.expectStatus(http.StatusOK, admin+path, "")
		}
	}
	dashboard, _, _ := strings.Cut(launch.Printed(in.gate, "dashboard"), "#")
	in.expectStatus(http.StatusUnauthorized, strings.TrimSuffix(dashboard, "/")+"/keys", "")
	if keys := in.command("ticketing keys --data-dir", nil, in.loggedDirectory(in.gate.Log())); !strings.Contains(keys, "door#0") {
		in.t.Errorf("the gate's keys lack the admitted visitor's permit:\n%s", keys)
	}
}

// expectStateSurvives kills every node at once, and restarts the gate.
func (in *installation) expectStateSurvives() {
	withHTTP := in.standalone[1]
	cart := reserve(in.t, withHTTP, http.MethodPut, "cart", `{"keys": ["seat"], "lease_seconds": 600}`).String()
	for _, f := range in.fleets() {
		f.Kill()
	}
	for _, f := range in.fleets() {
		start(in.t, f, in.programs)
	}
	for _, f := range in.standalone {
		in.takeHigherToken(f)
		in.expectMetric(f, counterIsNew, 0)
	}
	if got := reserve(in.t, withHTTP, http.MethodGet, "cart", "").String(); got != cart {
		in.t.Errorf("after a kill, the standalone node's cart is %s; it was %s", got, cart)
	}
	in.expectSaleContinues()

	must(in.t, in.gate.Stop())
	in.startGate()
	in.expectQueueKept()
}

// rollBack names the directories that the programs have logged, and restarts them with the release.
func (in *installation) rollBack(step instruction) {
	in.programs = *released
	in.gateFlags = append(in.gateFlags, step.code("--data-dir"), in.loggedDirectory(in.gate.Log()))
	must(in.t, in.gate.Stop())
	in.startGate()
	in.expectQueueKept()

	for _, f := range in.fleets() {
		f.Own = func(n *fleet.Node) []string {
			dir := in.loggedDirectory(n.Log(wholeLogBytes))
			settings := []string{step.code("DATA_DIR") + "=" + dir}
			if _, err := os.Stat(filepath.Join(dir, step.code("raft"))); err == nil && f != in.cluster {
				settings = append(settings, step.code("PERSIST"))
			}
			return settings
		}
	}
	for _, f := range in.standalone {
		must(in.t, f.Stop())
		start(in.t, f, in.programs)
		in.takeHigherToken(f)
	}
	if cart := reserve(in.t, in.standalone[1], http.MethodGet, "cart", ""); cart.State != "held" {
		in.t.Errorf("after the rollback, the standalone node's cart is %s", cart)
	}
	in.restartMembers()
}
