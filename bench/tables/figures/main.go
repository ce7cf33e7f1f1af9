// Command figures measures the server and the gate, and prints the tables of BENCHMARKS.md that scripts/bench writes, each with its
// machine, commit and command. Where it compares two sides, they alternate, and the figure is the median of the runs' ratios.
//
//	go run ./bench/tables/figures --only capacity --write FILE
//	go run ./bench/tables/figures --only gate --old BIN    # paired, old against new
//
// It refuses to know the server's insides: sockets, /proc and the admin page are all that it reads.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// token is the client token of the servers that this command starts; it guards nothing.
const token = "bench-figures-client-token"

// published are the tables of BENCHMARKS.md, as a value of --only.
const published = "capacity,failover,waiting-room"

// parts are the measurements. Most contribute rows to a section, and each has a table of its own.
var parts = []string{
	"waiters", "batches", "crowd", "leader-kill", "waiters-return", "reservations", "locks", "recovery",
	"gate", "costs", "codes", "opening", "http",
}

// partsWithOld are the parts that can compare two releases.
var partsWithOld = []string{"leader-kill", "gate", "costs", "opening"}

// placeOf returns the place of a part's or section's table in a document.
func placeOf(name string) string { return name + ": written by scripts/bench" }

// scale is how large and long a measurement is.
type scale struct {
	warm, measure time.Duration // of a run, whatever its rounds
	rounds        int           // of a run, in which the two sides alternate: an odd number, the middle one counts
	waiters       int           // resumable ones
	lockedKeys    int
	pollers       int
	kills         int // of a leader, each in a new cluster
	reservations  int
	crowd         int           // waiting reservations of a standalone node
	lease         time.Duration // of the part locks, whose faults must fit into it
	costs         costScale
	opening       openingScale
}

var (
	whole = scale{
		warm: time.Second, measure: 3 * time.Second, rounds: 9, kills: 40, waiters: 1_000_000, lease: 2 * time.Minute,
		lockedKeys: 1_000_000, pollers: 10_000, reservations: 1_000_000, crowd: 10_000_000,
		costs: wholeCosts, opening: wholeOpening,
	}
	quick = scale{
		warm: 100 * time.Millisecond, measure: 300 * time.Millisecond, rounds: 1, kills: 1, waiters: 20_000, lease: time.Minute,
		lockedKeys: 20_000, pollers: 500, reservations: 20_000, crowd: 20_000,
		costs: quickCosts, opening: quickOpening,
	}
)

// command is what the flags have asked for.
type command struct {
	server, old, ceiling string // programs; empty: built here, but old, which is then not part of it
	cli                  string // `ticketing`; empty: built here
	runs                 int
	only                 string
	scale                scale
	write                string
}

func main() {
	runtime.GOMAXPROCS(1) // the generator is one goroutine; the servers need the cores
	var c command
	short := flag.Bool("quick", false, "smoke test: one short run, at smaller sizes than the row labels state")
	flag.StringVar(&c.server, "server", "", "ticketingd to measure, `BIN`; built from this tree if not given")
	flag.StringVar(&c.old, "old", "", "older ticketingd to compare with, `BIN`, with its ticketing beside it; for the parts "+strings.Join(partsWithOld, ", "))
	flag.StringVar(&c.cli, "cli", "", "ticketing whose gate to measure, `BIN`; built from this tree if not given")
	flag.StringVar(&c.ceiling, "ceiling", "", "no-op baseline server, `BIN`; built from this tree if not given")
	flag.IntVar(&c.runs, "runs", 3, "runs of each measurement")
	flag.StringVar(&c.only, "only", published, "the `TABLES` to measure, with commas; or these parts: "+strings.Join(parts, ", "))
	flag.StringVar(&c.write, "write", "", "put the table between the marks in `FILE`, instead of printing it")
	waiting := flag.Int("waiting", 0, "waiting buyers in the parts batches, crowd and opening; 0: 1,000,000, but 10,000,000 in crowd and 100,000 in opening")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "scripts/bench [FLAG...] benchmarks this tree. It prints Markdown tables, and its progress to stderr.")
		flag.PrintDefaults()
	}
	flag.Parse()
	c.scale = whole
	if *short {
		c.scale, c.runs = quick, 1
	}
	if *waiting > 0 {
		c.scale.reservations, c.scale.crowd = *waiting, *waiting
		c.scale.opening.buyers = *waiting
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := c.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func (c *command) run(ctx context.Context) error {
	if c.runs < 1 {
		return fmt.Errorf("--runs is %d: must be at least 1", c.runs)
	}
	names := strings.Split(c.only, ",")
	for _, name := range names {
		if err := c.check(name); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "ticketing-figures-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for i, name := range names {
		if i > 0 && c.write == "" {
			fmt.Println()
		}
		if err := c.show(ctx, dir, name); err != nil {
			return err
		}
	}
	return nil
}

// check finds what would otherwise fail only after the measurement.
func (c *command) check(name string) error {
	switch {
	case sections[name] == nil && !slices.Contains(parts, name):
		return fmt.Errorf("--only: unknown part %q; --help lists the parts", name)
	case c.old != "" && !slices.Contains(partsWithOld, name):
		return fmt.Errorf("--only %s does not take --old", name)
	case c.write != "":
		return paper.CheckMarks(c.write, placeOf(name))
	}
	return nil
}

// show measures one part or section, and writes its table.
func (c *command) show(ctx context.Context, dir, name string) error {
	if c.write != "" {
		if err := idle.Require(ctx); err != nil {
			return err
		}
	}
	if sections[name] != nil {
		return c.showSection(ctx, dir, name)
	}
	c.only = name
	if err := c.build(ctx, dir); err != nil {
		return err
	}
	started := time.Now()
	if c.only == "opening" {
		return c.showOpening(ctx, started)
	}
	report, err := c.measure(ctx, c.runs)
	if err != nil {
		return err
	}
	return c.say(placeOf(name), started, report.runs(), report.markdown())
}

// say writes a table with its head into its place in a document, or prints it.
func (c *command) say(place string, started time.Time, runs int, table string) error {
	text := paper.Caption(strings.Join(append([]string{"scripts/bench"}, os.Args[1:]...), " "), started, runs) + table
	if c.write != "" {
		return paper.Replace(c.write, place, text)
	}
	_, err := os.Stdout.WriteString(text)
	return err
}

// inRounds is the command with runs that are so many times shorter, for two sides that alternate: what is at work besides changes
// from one second to the next, and must meet both.
func (c *command) inRounds(n int) *command {
	short := *c
	short.scale.warm, short.scale.measure = c.scale.warm/time.Duration(n), c.scale.measure/time.Duration(n)
	return &short
}

// build compiles the programs that were not given into dir.
func (c *command) build(ctx context.Context, dir string) (err error) {
	if c.server == "" {
		fmt.Fprintln(os.Stderr, "building")
		if c.server, err = daemon.Build(ctx, daemon.Product, dir); err != nil {
			return err
		}
	}
	if c.cli == "" && slices.Contains([]string{"gate", "costs", "opening", "codes", "recovery"}, c.only) {
		c.cli, err = daemon.Build(ctx, daemon.CLI, dir)
		if err != nil {
			return err
		}
	}
	needed := slices.Contains([]string{"http", "gate", "costs", "opening"}, c.only)
	if c.ceiling == "" && needed {
		c.ceiling, err = daemon.Build(ctx, daemon.Ceiling, dir)
	}
	return err
}

// measure runs the part that c.only names.
func (c *command) measure(ctx context.Context, runs int) (*report, error) {
	part := map[string]func(*report, int) error{
		"waiters": c.waiters, "batches": c.batches, "crowd": c.crowd,
		"leader-kill": c.leaderKill, "waiters-return": c.waitersReturn, "reservations": c.reservations, "locks": c.locks, "recovery": c.recovery,
		"gate": c.gate, "costs": c.costs, "codes": c.codes, "http": c.httpAPI,
	}[c.only]
	r := newReport(c.old != "")
	for i := range runs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		step := fmt.Sprintf("%s, run %d of %d", c.only, i+1, runs)
		if err := withProgress(os.Stderr, step, func() error { return part(r, i) }); err != nil {
			return nil, fmt.Errorf("%s: %w", step, err)
		}
	}
	return r, nil
}
