package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const placeOfArrivals = "arrivals: written by scripts/peers"

// arrivalWarmUp outlasts the 5 s after which Redis shrinks the buffers of a new connection.
const arrivalWarmUp = 6 * time.Second

// arrivalRow is one load, with the services that take it. Ticketing is the first.
type arrivalRow struct {
	rate, conns int
	sides       []arrivalSide
	runs        [][]arrivalRun // by side
}

// arrivalRun is one measurement of one service.
type arrivalRun struct {
	load.ArrivalResult
	grownBytes int64 // of the server that has the connections
}

// tlsConns keeps Redis's descriptors below 1,024. From there on, Redis 8.8 leaves some TLS handshakes unanswered.
const tlsConns = 1000

// arrivalRows returns the loads of the table.
func arrivalRows(server, programs string) []*arrivalRow {
	const easyRate, busyRate, fewConns, manyConns = 1000, 10_000, 64, 4000
	single := []arrivalSide{&ours{bin: server, nodes: 1}, &redis{programs: programs, recipe: plain}}
	secure := []arrivalSide{&oursWithTLS{bin: server, nodes: 1}, &redisWithTLS{programs: programs, recipe: plain}}
	overHTTP := []arrivalSide{&httpLocks{ours{bin: server, nodes: 1}}}
	durable := []arrivalSide{&ours{bin: server, nodes: 3, durable: true}, newReplicatedRedis(programs, slowDisks{})}
	disks := slowDisksBeside(server)
	slow := []arrivalSide{&ours{bin: server, nodes: 3, durable: true, disks: disks}, newReplicatedRedis(programs, disks)}
	return []*arrivalRow{
		{rate: easyRate, conns: fewConns, sides: single},
		{rate: easyRate, conns: manyConns, sides: single},
		{rate: busyRate, conns: fewConns, sides: single},
		{rate: busyRate, conns: manyConns, sides: single},
		{rate: easyRate, conns: tlsConns, sides: secure},
		{rate: easyRate, conns: manyConns, sides: overHTTP},
		{rate: easyRate, conns: manyConns, sides: durable},
		{rate: easyRate, conns: manyConns, sides: slow},
	}
}

// arrivalTable compares the waits for locks that arrive at random.
type arrivalTable struct {
	rows                   []*arrivalRow
	warm, length, idleWait time.Duration
	disturbed              int // measurements that began on a busy machine
}

// run measures the table, and prints it or writes it to its place in file.
func (t *arrivalTable) run(ctx context.Context, runs int, file string) error {
	if err := readyToWrite(ctx, file, placeOfArrivals); err != nil {
		return err
	}
	began := time.Now()
	for run := range runs {
		fmt.Fprintf(os.Stderr, "run %d of %d\n", run+1, runs)
		for _, row := range t.rows {
			if err := t.measureRow(ctx, row, run); err != nil {
				return err
			}
		}
	}
	text := paper.Caption(typedCommand(), began, runs) + t.markdown()
	if file == "" {
		fmt.Print(text)
		return nil
	}
	return paper.Replace(file, placeOfArrivals, text)
}

// measureRow gives all sides the same arrivals, in reverse order if run is odd.
func (t *arrivalTable) measureRow(ctx context.Context, row *arrivalRow, run int) error {
	if row.runs == nil {
		row.runs = make([][]arrivalRun, len(row.sides))
	}
	order := slices.All(row.sides)
	if run%2 == 1 {
		order = slices.Backward(row.sides)
	}
	arrivals := load.Arrivals{Rate: row.rate, Conns: row.conns, Seed: uint64(run), Warm: t.warm, Measure: t.length}
	for i, side := range order {
		r, err := t.measure(ctx, side, arrivals)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", row.name(), side.name(), err)
		}
		fmt.Fprintf(os.Stderr, "%-15s %-31s %v\n", row.name(), side.name(), r)
		row.runs[i] = append(row.runs[i], r)
	}
	return ctx.Err()
}

// measure starts new servers each time, because a used one would keep its memory.
func (t *arrivalTable) measure(ctx context.Context, side arrivalSide, arrivals load.Arrivals) (r arrivalRun, err error) {
	stop, err := startPeer(ctx, side)
	if err != nil {
		return r, err
	}
	defer stop()
	if t.idleWait > 0 {
		settled, err := idle.Await(ctx, t.idleWait)
		if err != nil {
			return r, err
		}
		if !settled {
			t.disturbed++
		}
	}
	at, err := side.endpoint()
	if err != nil {
		return r, err
	}
	server := &daemon.Process{PID: at.pid}
	before, err := server.AnonymousRSS()
	if err != nil {
		return r, err
	}
	arrivals.Dialect = at.dialect
	arrivals.BeforeClose = func() error {
		after, err := server.AnonymousRSS()
		r.grownBytes = after - before
		return err
	}
	r.ArrivalResult, err = arrivals.Run(at.target)
	return r, err
}
