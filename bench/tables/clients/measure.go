package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

// turnPatience is how much longer than ordered a turn may take, for example to start a JVM on a busy machine.
const turnPatience = 3 * time.Minute

var (
	errOverlap    = errors.New("two callers held the key at once")
	errIncomplete = errors.New("the driver has not reported its operations")
)

// side is one library and the address of its server.
type side struct {
	driver  driver
	address string
}

// result is what one side did in one turn.
type result struct {
	perSecond float64
	p99Millis float64 // of the waits for the hot key
}

// round has our result and the peer's.
type round [2]result

// measureRow adds the cells of a row to the table. Its two drivers serve all of them.
func (p plan) measureRow(ctx context.Context, r row, results table) error {
	dir, err := os.MkdirTemp(p.disk, "ticketing-clients")
	if err != nil {
		return err
	}
	s := &stage{dir: dir, server: p.server, row: r}
	defer s.close()
	if err := s.startDrivers(); err != nil {
		return err
	}
	warmUp := time.Duration(r.warmUpShare * float64(p.warmUp))
	for where := range storages {
		columns := r.among(p.columns[where])
		if len(columns) == 0 {
			continue
		}
		ours, theirs, err := s.startServers(ctx, where)
		if err != nil {
			return err
		}
		sides := [2]side{{s.drivers[0], ours}, {s.drivers[1], theirs}}
		if err := warm(ctx, sides, columns, warmUp); err != nil {
			return err
		}
		warmUp = 0
		for _, c := range columns {
			rounds, err := p.measureCell(ctx, sides, c)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", where, c.title, err)
			}
			results[position{where, r.id, c.id}] = rounds
			fmt.Fprintf(os.Stderr, "%s, %s, %s: %s\n", r.id, where, c.title, cell(rounds, c))
		}
	}
	return nil
}

// warm divides a time among the columns. It passes over them several times, because a compiler discards code when a new path appears.
func warm(ctx context.Context, sides [2]side, columns []column, total time.Duration) error {
	const passes = 3
	if total <= 0 {
		return nil
	}
	for _, s := range sides {
		for _, c := range slices.Repeat(columns, passes) {
			if _, err := s.take(ctx, c, total/time.Duration(passes*len(columns))); err != nil {
				return fmt.Errorf("warm-up, %s: %w", c.title, err)
			}
		}
	}
	return nil
}

// measureCell lets the sides take turns at going first. The first round opens the connections, and does not count.
func (p plan) measureCell(ctx context.Context, sides [2]side, c column) ([]round, error) {
	length := p.length
	if c.operation == turn.Hot {
		length *= 2 // a turn must span several polls
	}
	rounds := make([]round, 1+p.rounds)
	for i := range rounds {
		for _, which := range []int{i % 2, 1 - i%2} {
			var err error
			rounds[i][which], err = sides[which].take(ctx, c, length)
			if err != nil {
				return nil, err
			}
		}
	}
	return rounds[1:], nil
}

func (s side) take(ctx context.Context, c column, length time.Duration) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, length+turnPatience)
	defer cancel()
	began := time.Now()
	tally, err := s.driver.take(ctx, turn.Order{Operation: c.operation, Callers: c.callers, Seconds: length.Seconds(), Address: s.address})
	switch {
	case err != nil:
		return result{}, errors.Join(err, ctx.Err())
	case tally.Operations < c.callers:
		return result{}, errIncomplete
	case c.operation == turn.Hot:
		return contention(tally, length)
	}
	return result{perSecond: float64(tally.Operations) / time.Since(began).Seconds()}, nil
}

// contention checks that the hot key had one holder at a time. Its rate leaves out the grants after the turn's length, when the key
// is idle while the last pollers sleep.
func contention(tally turn.Tally, length time.Duration) (result, error) {
	tenures := tally.Tenures
	if len(tenures) != tally.Operations {
		return result{}, errIncomplete
	}
	slices.SortFunc(tenures, func(a, b turn.Tenure) int { return cmp.Compare(a.Granted, b.Granted) })
	timely := 0
	var waits []float64
	for i, tenure := range tenures {
		if i > 0 && tenure.Granted < tenures[i-1].Done {
			return result{}, errOverlap
		}
		if tenure.Granted < tenures[0].Granted+length.Seconds() {
			timely++
		}
		waits = append(waits, tenure.Granted-tenure.Called)
	}
	slices.Sort(waits)
	return result{perSecond: float64(timely) / length.Seconds(), p99Millis: 1000 * waits[len(waits)*99/100]}, nil
}
