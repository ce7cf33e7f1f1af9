package clientsuite

import "slices"

// client is a program under test. Its fields are shell commands that run in the repository's root.
type client struct {
	name     string
	probe    string // fails if the language is not installed
	build    string // runs once; $BUILD is a directory for its output
	run      string
	simulate string // plays the timelines, if the client has a simulator
	recipe   bool   // it is its own driver
	margin   bool   // its holds leave the queue before their deadline (H32)
	streams  bool   // it has streams (H27), so its scenarios and exits are played both ways
	variant  bool   // it differs from another client only in its transport
	// leavesOut names the scenarios of the rules that a client does not follow.
	leavesOut []string
	// findsOnlyCarts says that `get` rejects a reservation that is not held.
	findsOnlyCarts bool
}

func (c client) ways() []way {
	if c.streams {
		return []way{onStreams, singly}
	}
	return []way{withoutStreams}
}

// python returns the client whose driver takes the given argument. Each has a virtual environment of its own, because they are
// probed at the same time.
func python(mode string) client {
	name := "python-" + mode
	install := `. scripts/tools.sh && python_client_tools ` + name + ` && command -v python >"$BUILD/python"`
	const interpreter = `env PYTHONPATH=python/src "$(cat "$BUILD/python")" -B `
	return client{
		name:     name,
		probe:    "command -v python3 && bash -c '" + install + "'",
		run:      interpreter + "tests/clientsuite/drivers/python_driver.py " + mode,
		simulate: interpreter + "tests/clientsuite/drivers/python_simulator.py " + mode,
		streams:  true,
	}
}

// The build records the classes of one run in an archive, which spares each scenario's JVM much of its start.
const (
	java      = `java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xlog:disable -cp "$BUILD/driver.jar"`
	javaBuild = `cp -R java/target/classes "$BUILD" &&
		javac -proc:none -nowarn -cp "$BUILD/classes" -d "$BUILD/classes" tests/clientsuite/drivers/JavaDriver.java &&
		jar cf "$BUILD/driver.jar" -C "$BUILD/classes" . &&
		echo open localhost:1 | ` + java + ` -XX:ArchiveClassesAtExit="$BUILD/classes.jsa" JavaDriver`
)

// The manuals of Node.js and PHP list the rules behind these scenarios. None of them concerns two holders, a waiter's place or the count of a lease.
var (
	beyondNodeAndPHP = []string{
		"unreachable", "lock-port", "missing-tls", "lost-then-unreachable", // H28
		"low-lease-limit",       // H12
		"close", "last-release", // H18
		"silent-member",                       // H31
		"wait-too-long", "similar-semaphores", // H33
		"semaphores", "fields", // H23, H24
	}
	beyondPHP = []string{
		"late-creation", "release-outage", "retired-cart-ends", // H16, H18 and H43 need a background
		"server-ends-wait", // it expects a poll to reuse a connection
	}
)

var clients = []client{
	{name: "go", build: `go build -o "$BUILD" ./tests/clientsuite/drivers/godriver`, run: `"$BUILD/godriver"`, margin: true, streams: true},
	{
		name: "ruby", probe: "command -v ruby",
		run: "ruby tests/clientsuite/drivers/ruby_driver.rb", simulate: "ruby tests/clientsuite/drivers/ruby_simulator.rb",
	},
	python("sync"),
	python("asyncio"),
	{name: "java", build: javaBuild, run: java + ` -XX:SharedArchiveFile="$BUILD/classes.jsa" JavaDriver`, streams: true},

	{
		name: "node", probe: "command -v node", findsOnlyCarts: true, streams: true,
		run: "node tests/clientsuite/drivers/node_driver.mjs", leavesOut: beyondNodeAndPHP,
	},
	{
		name: "php", probe: "php --ri curl", findsOnlyCarts: true,
		// As under PHP-FPM, it cannot fork, and so keeps connections.
		run:       "php -d error_reporting=-1 -d display_errors=1 -d disable_functions=pcntl_fork tests/clientsuite/drivers/php_driver.php",
		leavesOut: slices.Concat(beyondNodeAndPHP, beyondPHP),
	},
	{
		name: "php-pool", probe: "newer-php --ri curl", findsOnlyCarts: true, variant: true,
		run:       "newer-php -d error_reporting=-1 -d display_errors=1 -d disable_functions=pcntl_fork tests/clientsuite/drivers/php_driver.php",
		leavesOut: slices.Concat(beyondNodeAndPHP, beyondPHP),
	},
	{name: "recipe-curl", recipe: true, probe: "command -v curl && command -v jq", run: "bash examples/recipes/reserve.sh"},
	{
		name: "recipe-java", recipe: true, probe: "command -v javac",
		build: `javac -d "$BUILD" examples/recipes/Reserve.java`, run: `java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$BUILD" Reserve`,
	},
}
