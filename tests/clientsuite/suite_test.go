package clientsuite

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const root = "../.."

// withJava is off by default, because that client needs a Maven build, and a JVM for each scenario.
var withJava = flag.Bool("java", false, "also test the Java client, which must be compiled; see scripts/test-java")

// starting limits how many programs start at once. Scenarios mostly wait, but a burst of starts would starve those that run.
var starting = make(chan struct{}, runtime.GOMAXPROCS(0))

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestClients runs all scenarios at once. t.Parallel would allow only one per core.
func TestClients(t *testing.T) {
	program, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	var running sync.WaitGroup
	for _, c := range clients {
		if !slow.Enabled() && c.name != "go" {
			continue
		}
		if c.name == "java" && !*withJava {
			continue
		}
		running.Go(func() { // ends with the client's scenarios
			t.Run(c.name, func(t *testing.T) { testClient(t, program, c) })
		})
	}
	running.Wait()
}

func testClient(t *testing.T, program string, c client) {
	build := t.TempDir()
	if out, err := shell(c.probe, build).CombinedOutput(); err != nil {
		t.Skipf("not installed: %q fails\n%s", c.probe, out)
	}
	if out, err := shell(c.build, build).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", c.build, err, out)
	}
	var running sync.WaitGroup
	if c.name == "go" || c.simulate != "" {
		running.Go(func() { // ends with the simulator
			t.Run("timelines", func(t *testing.T) { testTimelines(t, c, build) })
		})
	}
	for _, s := range scenarios {
		if c.recipe && !s.recipes {
			continue
		}
		if slices.Contains(c.leavesOut, s.name) {
			continue
		}
		if c.margin && s.punctual {
			continue
		}
		if s.slow && !slow.Enabled() {
			continue
		}
		if s.once && c.variant {
			continue
		}
		for _, w := range c.ways() {
			if s.streams && w != onStreams {
				continue
			}
			if s.once && w == singly {
				continue
			}
			running.Go(func() { // ends with the scenario, whose every step has a timeout
				t.Run(w.name(s.name), func(t *testing.T) { s.play(newStage(t, program, build, c, s, w)) })
			})
		}
	}
	if c.streams && slow.Enabled() {
		running.Go(func() { testRealProxies(t, program, build, c) }) // ends with its tests
	}
	if c.leavesOut == nil || c.streams {
		testDirect(t, program, build, c)
	}
	running.Wait()
}

func shell(command, build string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "BUILD="+build, "no_proxy=127.0.0.1")
	return cmd
}

func TestRulesAndScenariosMatch(t *testing.T) {
	rules, err := os.ReadFile(root + "/client/RULES.md")
	must(t, err)
	named := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| H\\d+ .*\\| (`[^|]*`) \\|$").FindAllStringSubmatch(string(rules), -1) {
		for name := range strings.SplitSeq(row[1], ", ") {
			named[strings.Trim(name, "`")] = true
		}
	}
	var names []string
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	for _, line := range slices.Concat(timelines, marginTimelines, deadlineTimelines) {
		names = append(names, line.name)
	}
	for _, name := range names {
		if !named[name] {
			t.Errorf("no rule names the scenario or timeline %s", name)
		}
	}
	for name := range named {
		if !slices.Contains(names, name) {
			t.Errorf("there is no scenario or timeline %s", name)
		}
	}
}
