// Command figures measures a product daemon against the ceiling server, or an old daemon against a new one, and prints a
// table with its head (machine, commit, command) as markdown. Both sides are fresh processes in every run and alternate
// load by load, so that what else the machine does meets both; the figure is the median of the runs' ratios.
//
//	go run ./bench/tables/figures --runs 5                    # builds both
//	go run ./bench/tables/figures --server BIN --write FILE
//	go run ./bench/tables/figures --old BIN --server BIN      # paired, old against new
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
	"github.com/ticketing-go/ticketing/bench/tables/internal/marks"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// token is the client token of the servers that this command starts; it guards nothing.
const token = "bench-figures-client-token"

// place is where the table stands in a document.
const place = "figures: written by scripts/bench"

// ownTables are the parts that have a table of their own, and are measured when they are asked for.
var ownTables = []string{
	"growth", "commit", "places", "operator", "http", "reservations", "absent", "batches", "crowd", "gate", "codes", "routes",
	"costs", "opening", "overload", "tls", "include",
	"waiters", "waiters-10x", "waiters-return", "leader-kill", "recovery", "locks",
}

// placeOf returns the place of a part or section, or "" if there is none of that name.
func placeOf(name string) string {
	switch {
	case sections[name] != nil, slices.Contains(ownTables, name):
		return name + ": written by scripts/bench"
	case slices.Contains([]string{"", "loads", onlyShallow, "ballast", "memory", "cluster"}, name):
		return place
	}
	return ""
}

// scale is how large and long a measurement is.
type scale struct {
	warm, measure  time.Duration // of a run, whatever its rounds
	rounds         int           // of a run, in which the two sides alternate: an odd number, the middle one counts
	ballastKeys    int
	ballastWaiters int
	idle           int // connections
	waiters        int // resumable ones
	pollers        int
	kills          int // of a leader, each in a new cluster
	reservations   int
	crowd          int // waiting reservations of a standalone node
	heapWait       time.Duration
	lease          time.Duration // of the part locks, whose faults must fit into it
	costs          costScale
	opening        openingScale
	overload       overloadScale
	tls, include   tlsScale
}

var (
	whole = scale{
		warm: time.Second, measure: 3 * time.Second, rounds: 9, kills: 40, waiters: 1_000_000, lease: 2 * time.Minute,
		ballastKeys: 1_000_000, ballastWaiters: 58_000, idle: 4000, pollers: 10_000, reservations: 1_000_000, crowd: 10_000_000, heapWait: time.Minute,
		costs: wholeCosts, opening: wholeOpening, overload: wholeOverload, tls: wholeTLS, include: wholeInclude,
	}
	quick = scale{
		warm: 100 * time.Millisecond, measure: 300 * time.Millisecond, rounds: 1, kills: 1, waiters: 20_000, lease: time.Minute,
		ballastKeys: 20_000, ballastWaiters: 2000, idle: 500, pollers: 500, reservations: 20_000, crowd: 20_000, heapWait: time.Minute,
		costs: quickCosts, opening: quickOpening, overload: quickOverload, tls: quickTLS, include: quickInclude,
	}
)

// command is what the flags have asked for.
type command struct {
	server, old, ceiling string // programs; empty: built here, but old, which is then not part of it
	cli                  string // `ticketing`; empty: built here
	runs                 int
	readBuffer           int
	only                 string
	proxy                string // of the part overload; empty: all
	scale                scale
	write                string
}

func main() {
	runtime.GOMAXPROCS(1) // the generator is one goroutine; the servers need the cores
	var c command
	short := flag.Bool("quick", false, "smoke test: one short run, at smaller sizes than the row labels state")
	flag.StringVar(&c.server, "server", "", "ticketingd to measure, `BIN`; built from this tree if not given")
	flag.StringVar(&c.old, "old", "", "older ticketingd to compare with, `BIN`, instead of the no-op baseline; the parts gate, costs and opening also take the ticketing beside it")
	flag.StringVar(&c.cli, "cli", "", "ticketing whose gate to measure, `BIN`; built from this tree if not given")
	flag.StringVar(&c.ceiling, "ceiling", "", "no-op baseline server, `BIN`; built from this tree if not given")
	flag.IntVar(&c.runs, "runs", 5, "runs of each measurement")
	flag.IntVar(&c.readBuffer, "read-buffer", 64<<10, "read buffer of the no-op baseline in `bytes`; the default matches ticketingd")
	flag.StringVar(&c.only, "only", "", "only these `PARTS`, with commas: the tables of BENCHMARKS.md, which are capacity, waiting-room and failover; or "+
		"loads, 64x1, waiters, waiters-10x, waiters-return, ballast, memory, cluster, commit, growth, http, reservations, absent, batches, crowd, gate, costs, opening, overload, tls, include, codes, routes, leader-kill, locks, recovery, places or operator")
	flag.StringVar(&c.proxy, "proxy", "", "in the part overload, only this `PROXY`: nginx, haproxy, caddy or traefik")
	flag.StringVar(&c.write, "write", "", "put the table between the marks in `FILE`, instead of printing it")
	waiting := flag.Int("waiting", 0, "waiting buyers in the parts absent, batches, crowd, opening and tls; 0: 1,000,000, but 10,000,000 in crowd, 100,000 in opening and 1,000 in tls")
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
		c.scale.opening.buyers, c.scale.tls.buyers = *waiting, *waiting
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
	case placeOf(name) == "":
		return fmt.Errorf("--only: unknown part %q; --help lists the parts", name)
	case c.old != "" && (sections[name] != nil || name == "overload" || name == "tls" || name == "include"):
		return fmt.Errorf("--only %s does not take --old", name)
	case c.write != "":
		return marks.Check(c.write, placeOf(name))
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
	switch c.only {
	case "growth":
		return c.showGrowth(ctx, started)
	case "opening":
		return c.showOpening(ctx, started)
	case "overload":
		return c.showOverload(ctx, started)
	case "include":
		return c.showInclude(ctx, started)
	case "tls":
		return c.showTLS(ctx, started)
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

func (c *command) showGrowth(ctx context.Context, started time.Time) error {
	points := c.growthPoints()
	for run := range c.runs {
		if err := ctx.Err(); err != nil {
			return err
		}
		step := fmt.Sprintf("growth, run %d of %d", run+1, c.runs)
		if err := withProgress(os.Stderr, step, func() error { return c.growth(points, run) }); err != nil {
			return err
		}
	}
	return c.say(placeOf("growth"), started, c.runs, growthTable(points))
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
	if c.cli == "" && slices.Contains([]string{"gate", "costs", "opening", "overload", "tls", "include", "codes", "recovery"}, c.only) {
		c.cli, err = daemon.Build(ctx, daemon.CLI, dir)
		if err != nil {
			return err
		}
	}
	byDefault := c.old == "" && !slices.Contains(ownTables, c.only)
	needed := byDefault || slices.Contains([]string{"http", "gate", "costs", "opening", "overload", "tls", "include"}, c.only)
	if c.ceiling == "" && needed {
		c.ceiling, err = daemon.Build(ctx, daemon.Ceiling, dir)
	}
	return err
}

// measure runs all parts that were asked for.
func (c *command) measure(ctx context.Context, runs int) (*report, error) {
	r, only := newReport(c.old != ""), c.only
	if only == onlyShallow {
		only = "loads"
	}
	for i := range runs {
		for _, part := range []struct {
			name string
			run  func(*report, int) error
		}{{"loads", c.loads}, {"ballast", c.ballast}, {"memory", c.memory}, {"cluster", c.cluster}, {"commit", c.commit}, {"places", c.places}, {"operator", c.operator},
			{"http", c.httpAPI}, {"reservations", c.reservations}, {"absent", c.absent}, {"batches", c.batches}, {"crowd", c.crowd}, {"gate", c.gate}, {"costs", c.costs}, {"codes", c.codes}, {"routes", c.routes},
			{"waiters", c.waiters}, {"waiters-10x", c.tenfold}, {"waiters-return", c.waitersReturn}, {"leader-kill", c.leaderKill}, {"locks", c.locks}, {"recovery", c.recovery}} {
			byDefault := c.only == "" && !slices.Contains(ownTables, part.name)
			asked := only == part.name || byDefault
			possible := c.old == "" || slices.Contains([]string{"loads", "cluster", "commit", "routes", "gate", "costs", "leader-kill"}, part.name)
			if !asked || !possible {
				continue
			}
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			step := fmt.Sprintf("%s, run %d of %d", part.name, i+1, runs)
			if err := withProgress(os.Stderr, step, func() error { return part.run(r, i) }); err != nil {
				return nil, fmt.Errorf("%s: %w", step, err)
			}
		}
	}
	return r, nil
}
