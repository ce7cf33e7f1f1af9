// Command clients compares each client with its language's usual lock on Redis, and prints a Markdown table. scripts/bench-clients
// installs what it needs, and runs it from the root of the repository. BENCHMARKS.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

// The marks of the two tables in a file.
const (
	locksPlace = "clients: written by scripts/bench-clients"
	seatsPlace = "seats: written by scripts/bench-clients"
)

// plan is what to measure, and for how long.
type plan struct {
	rows    []row
	columns [storages][]column
	rounds  int
	length  time.Duration // of one turn
	warmUp  time.Duration // of a JVM
	disk    string        // where data directories are made
	file    string        // gets the table; empty: none
	server  string        // ticketingd
}

func main() {
	p, err := parsePlan(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err == nil {
		err = run(p)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "clients:", err)
		os.Exit(1)
	}
}

func parsePlan(args []string) (plan, error) {
	var p plan
	flags := flag.NewFlagSet("scripts/bench-clients", flag.ContinueOnError)
	flags.IntVar(&p.rounds, "rounds", 9, "rounds of each cell, after one that does not count")
	flags.DurationVar(&p.length, "measure", 500*time.Millisecond, "time of one side in one round; twice that on the hot key")
	flags.DurationVar(&p.warmUp, "warm-up", 30*time.Second, "time for each JVM to compile its code; Node.js gets a fifth")
	flags.StringVar(&p.disk, "disk", "/var/tmp", "folder for the data directories, which must be on a disk")
	flags.StringVar(&p.file, "write", "", "wait for an idle machine, and put the table into this file")
	only := flags.String("only", ids(rows), "rows")
	memory := flags.String("in-memory", ids(columns), "columns to measure in memory")
	stored := flags.String("on-disk", ids(lockColumns), "columns to measure with a data directory")
	forwarded := flags.String("follower", ids(seatColumns), "columns to measure through a follower")
	onlySeats := flags.Bool("seats", false, "measure only seat maps and picks")
	if err := flags.Parse(args); err != nil {
		return p, err
	}
	if p.rounds < 1 || p.length <= 0 || flags.NArg() > 0 {
		return p, errors.New("--rounds and --measure must be positive, and every argument must be a flag")
	}
	if *onlySeats {
		*memory, *stored = ids(seatColumns), ""
	}
	var rowError, memoryError, diskError, followerError error
	p.rows, rowError = choose(rows, *only)
	p.columns[inMemory], memoryError = choose(columns, *memory)
	p.columns[onDisk], diskError = choose(lockColumns, *stored)
	p.columns[viaFollower], followerError = choose(seatColumns, *forwarded)
	return p, errors.Join(rowError, memoryError, diskError, followerError)
}

func run(p plan) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "ticketing-clients")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	p.server, err = daemon.Build(ctx, daemon.Product, dir)
	if err != nil {
		return err
	}
	if p.file != "" {
		if err := errors.Join(paper.CheckMarks(p.file, locksPlace), paper.CheckMarks(p.file, seatsPlace)); err != nil {
			return err
		}
		if err := idle.Require(ctx); err != nil {
			return err
		}
	}
	caption := paper.Caption(strings.Join(append([]string{"scripts/bench-clients"}, os.Args[1:]...), " "), time.Now(), p.rounds)

	// A row that fails does not cost the others their figures, but an incomplete table is only printed.
	results := table{}
	var failures []error
	for _, r := range p.rows {
		if err := p.measureRow(ctx, r, results); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", r.id, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	texts := map[string]string{}
	if results.has(lockColumns) {
		texts[locksPlace] = caption + results.locks() + "\nVersions: " + os.Getenv("PEER_VERSIONS") + ".\n"
	}
	if results.has(seatColumns) {
		texts[seatsPlace] = caption + results.seats()
	}
	fmt.Print(texts[locksPlace], texts[seatsPlace])
	if len(failures) > 0 || p.file == "" {
		return errors.Join(failures...)
	}
	for place, text := range texts {
		if err := paper.Replace(p.file, place, text); err != nil {
			return err
		}
	}
	return nil
}
