//go:build exits

package clientsuite

import (
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const (
	// longestExitDelay is the limit of the rule for exits.
	longestExitDelay = 5 * time.Second
	// slowTime outlasts every wait of a client at the exit.
	slowTime = 6 * time.Second
	// exitRounds is how often a delay is measured before it fails. Load only adds to it.
	exitRounds = 3
	// deepNesting is how many holds several clients nest against a frozen server. Each could add a wait.
	deepNesting = 25
)

// work is what the code under the keys does. The programs in testdata read it from WORK.
type work string

const (
	idle    work = "idle"    // waits, until the runtime ends it
	busy    work = "busy"    // takes and releases its keys in a loop, also after errors
	lengthy work = "slow"    // goes on for slowTime after the exit has begun, and the program waits for it
	ending  work = "ending"  // has just returned, so its release is under way
	failing work = "failing" // has failed, so its release is left to the background
	closed  work = "closed"  // waits, while an exit handler of the program closes the client
)

// condition is how the server behaves from just before the exit.
type condition int

const (
	healthy    condition = iota
	frozen               // its process is stopped, and TLS handshakes hang
	refusing             // a proxy answers 503
	recovering           // as refusing, until a second into the exit
)

// exit is one way in which a program ends.
type exit struct {
	name    string
	sigterm bool // otherwise the program ends by itself
	onMain  bool // the main thread holds the keys
	work    work
	server  condition
	tls     bool
	several bool   // it nests the holds of three clients
	only    string // matches the programs to which it applies
}

var exits = []exit{
	{name: "sigterm-main", sigterm: true, onMain: true, work: idle},
	{name: "end-main", onMain: true, work: idle},
	{name: "sigterm-idle", sigterm: true, work: idle},
	{name: "end-idle-tls", work: idle, tls: true, several: true},
	{name: "sigterm-busy", sigterm: true, work: busy},
	{name: "sigterm-slow", sigterm: true, work: lengthy},
	{name: "end-slow", work: lengthy, several: true},
	{name: "explicit-close", sigterm: true, work: closed, only: "java|spring"}, // the others' close ends no HTTP hold

	{name: "sigterm-main-frozen", sigterm: true, onMain: true, work: idle, server: frozen, several: true},
	{name: "sigterm-idle-frozen-tls", sigterm: true, work: idle, server: frozen, tls: true, several: true},
	{name: "sigterm-busy-frozen", sigterm: true, work: busy, server: frozen},
	{name: "sigterm-slow-frozen", sigterm: true, work: lengthy, server: frozen, several: true},
	{name: "sigterm-ending-frozen", sigterm: true, work: ending, server: frozen},

	{name: "end-main-503", onMain: true, work: idle, server: refusing, several: true},
	{name: "end-busy-503", work: busy, server: refusing},
	{name: "sigterm-main-recovering", sigterm: true, onMain: true, work: idle, server: recovering},
	{name: "sigterm-idle-recovering", sigterm: true, work: idle, server: recovering},
	{name: "end-failing-recovering", work: failing, server: recovering},
}

// exitingProgram is a program in testdata on one runtime. Its command runs in the repository's root.
type exitingProgram struct {
	name     string
	run      string
	client   string // its name in clients, unless it uses the lock port
	lockPort bool   // it bypasses the proxy, so its server is frozen in place of a 503
	unwinds  bool   // its exit makes every thread leave its block, and waits for that
	jobsOnly bool   // its main thread holds nothing
}

func (p exitingProgram) ways() []way {
	if p.lockPort {
		return []way{withoutStreams}
	}
	if p.jobsOnly {
		return []way{onStreams} // the plain program of its client covers single requests
	}
	return clients[slices.IndexFunc(clients, func(c client) bool { return c.name == p.client })].ways()
}

const (
	testdata     = "tests/clientsuite/testdata/"
	exitingRuby  = `"$RUBY" -w ` + testdata + "exiting.rb "
	exitingPy    = `env PYTHONPATH=python/src "$PYTHON" -B ` + testdata + "exiting.py "
	jvmOptions   = ` -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xlog:disable `
	exitingBoot3 = `java` + jvmOptions + `-cp "$BUILD/exiting.jar:$(cat "$BUILD/boot3")" `
	exitingBoot4 = `java` + jvmOptions + `-cp "$BUILD/exiting.jar:$(cat "$BUILD/boot4")" `

	// As in javaBuild, an archive of one run spares each JVM much of its start. That run has no server.
	exitingBuild = `for boot in boot3 boot4; do
			tr : '\n' <java/target/classpath-$boot | grep -E '/(spring-(boot|boot-autoconfigure|aop|beans|context|core|expression|jcl|tx)|` +
		`commons-logging|micrometer-[a-z]*|jspecify)-[0-9]' | paste -sd : >"$BUILD/$boot"
		done &&
		cp -R java/target/classes "$BUILD" &&
		javac -J-XX:TieredStopAtLevel=1 -proc:none -Xlint:all,-classfile -Werror -cp "$BUILD/classes:$(cat "$BUILD/boot3")" -d "$BUILD/classes" ` +
		testdata + `*.java &&
		jar cf "$BUILD/exiting.jar" -C "$BUILD/classes" . &&
		export WORK=idle CLIENTS=1 DEPTH=1 TICKETING_URL=127.0.0.1:1 TICKETING_CLIENT_TOKEN=none &&
		` + exitingBoot3 + `-XX:ArchiveClassesAtExit="$BUILD/boot3.jsa" ExitingSpring none platform &&
		` + exitingBoot4 + `-XX:ArchiveClassesAtExit="$BUILD/boot4.jsa" ExitingSpring none virtual`
	springBoot3 = exitingBoot3 + `-XX:SharedArchiveFile="$BUILD/boot3.jsa" ExitingSpring `
	springBoot4 = exitingBoot4 + `-XX:SharedArchiveFile="$BUILD/boot4.jsa" ExitingSpring `
)

var exitingPrograms = []exitingProgram{
	{name: "ruby-lock", run: exitingRuby + "lock", lockPort: true, unwinds: true},
	{name: "ruby-http", client: "ruby", run: exitingRuby + "http", unwinds: true},
	{name: "python-sync", client: "python-sync", run: exitingPy + "sync"},
	{name: "python-asyncio", client: "python-asyncio", run: exitingPy + "asyncio"},
	{name: "java", client: "java", run: "java" + jvmOptions + `-cp "$BUILD/exiting.jar" Exiting`},
	{name: "spring-scheduled", client: "java", run: springBoot3 + "scheduled platform", jobsOnly: true},
	{name: "spring-virtual-async", client: "java", run: springBoot4 + "async virtual", jobsOnly: true},
}

// TestExits checks the rule for exits in client/RULES.md, with every program in every scenario at once.
// scripts/test-exits provides its runtimes.
func TestExits(t *testing.T) {
	server, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	must(t, err)
	build := t.TempDir()
	if out, err := shell(exitingBuild, build).CombinedOutput(); err != nil {
		t.Fatalf("building the Java programs: %v\n%s", err, out)
	}
	var running sync.WaitGroup
	for _, e := range exits {
		for _, p := range exitingPrograms {
			if (e.onMain && p.jobsOnly) || !regexp.MustCompile(e.only).MatchString(p.name) {
				continue
			}
			for _, w := range p.ways() {
				running.Go(func() { // ends with the scenario, whose every step has a timeout
					t.Run(p.name+"/"+w.name(e.name), func(t *testing.T) { testExit(t, server, build, p, e, w) })
				})
			}
		}
	}
	running.Wait()
}

func testExit(t *testing.T, server, build string, p exitingProgram, e exit, w way) {
	for round := 1; round <= exitRounds; round++ {
		delay := startExiting(newStage(t, server, build, client{}, scenario{}, w), p, e).play()
		t.Logf("the client delayed the exit by %.1f s", delay.Seconds())
		if delay <= longestExitDelay {
			return
		}
		if round < exitRounds {
			// A test that passes shows no log.
			fmt.Printf("retrying a wall-clock test: %s delayed the exit by %.1f s\n", t.Name(), delay.Seconds())
		}
	}
	t.Errorf("the limit is %v", longestExitDelay)
}
