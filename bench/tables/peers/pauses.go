package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/internal/idle"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const placeOfPauses = "pauses: written by scripts/peers"

// fullScale is how many keys or waiters a scenario stores.
const fullScale = 1_000_000

// scenario is a state that a new service is brought into, and in which it is then measured.
type scenario struct {
	name                 string
	keys, carts, waiters int
	seats                int  // in each cart
	durable              bool // every write is synced, and a snapshot is measured
	operations           bool // the events of pausedOurs.operations are measured instead
}

func scenarios(scale int) []scenario {
	carts := scale * 3 / 10
	return []scenario{
		{name: "empty, in memory"},
		{name: withCommas(scale) + " held keys, in memory", keys: scale},
		{name: withCommas(scale) + " held keys, durable", keys: scale, durable: true},
		{name: withCommas(carts) + " carts of one seat, in memory", carts: carts, seats: 1},
		{name: withCommas(carts) + " carts of four seats, in memory", carts: carts, seats: 4},
		{name: withCommas(carts) + " carts of one seat, durable", carts: carts, seats: 1, durable: true},
		{name: withCommas(scale) + " waiting reservations, durable", waiters: scale, durable: true},
		{name: "operations on such a queue", waiters: scale, durable: true, operations: true},
	}
}

func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

// paused is a service whose longest waits and peak memory are measured.
type paused interface {
	name() string
	version() string
	offers(scenario) bool
	open(ctx context.Context, dir string, s scenario) error
	stop() // also after an open that failed
	fill(ctx context.Context, s scenario) error
	acquire(ctx context.Context, key string) error
	// snapshot returns once the service has written its state, and has dropped the log before it.
	snapshot(ctx context.Context) error
	// peakBytes is the highest resident memory of any one node.
	peakBytes() (int64, error)
}

// event is work during which grants may have to wait.
type event struct {
	name    string
	prepare func() error // is not measured; may be nil
	cause   func() error
}

// pausedServices returns groups that each begin with this tree, which the others are compared with.
func pausedServices(server, programs string) [][]paused {
	return [][]paused{
		{&pausedOurs{bin: server, nodes: 1}, &pausedRedis{programs: programs, recipe: plain}, &pausedEtcd{etcd{programs: programs, nodes: 1}}},
		{&pausedOurs{bin: server, nodes: 3}},
	}
}

// pauseTable measures each scenario on each service that offers it.
type pauseTable struct {
	scenarios []scenario
	services  [][]paused
	idleWait  time.Duration

	rows      []pauseRow // in the order of their first values
	values    map[pauseCell][]float64
	disturbed int // measurements that began on a busy machine
}

// choose keeps the services and the scenarios whose names contain one of the words. An empty list keeps all.
func (t *pauseTable) choose(services, scenarios string) error {
	lacks := func(name, words string) bool {
		contained := func(word string) bool { return strings.Contains(strings.ToLower(name), word) }
		return !slices.ContainsFunc(strings.Split(strings.ToLower(words), ","), contained)
	}
	t.scenarios = slices.DeleteFunc(t.scenarios, func(s scenario) bool { return lacks(s.name, scenarios) })
	if len(t.scenarios) == 0 {
		return fmt.Errorf("--figures %w", errNoMatch)
	}
	var groups [][]paused
	for _, group := range t.services {
		others := slices.DeleteFunc(slices.Clone(group[1:]), func(p paused) bool { return lacks(p.name(), services) })
		if len(others) > 0 || !lacks(group[0].name(), services) {
			groups = append(groups, slices.Concat(group[:1], others))
		}
	}
	t.services = groups
	if len(groups) == 0 {
		return fmt.Errorf("--only %w", errNoMatch)
	}
	return nil
}

// run measures the table, and prints it or writes it to its place in file.
func (t *pauseTable) run(ctx context.Context, runs int, file string) error {
	if err := readyToWrite(ctx, file, placeOfPauses); err != nil {
		return err
	}
	// The probe shares this process, whose own collections would count as the service's pauses.
	const rareCollections = 2000
	defer debug.SetGCPercent(debug.SetGCPercent(rareCollections))
	began := time.Now()
	for run := range runs {
		fmt.Fprintf(os.Stderr, "run %d of %d\n", run+1, runs)
		if err := t.measureAll(ctx, run); err != nil {
			return err
		}
	}
	text := paper.Caption(typedCommand(), began, runs) + t.markdown()
	if file == "" {
		fmt.Print(text)
		return nil
	}
	return paper.Replace(file, placeOfPauses, text)
}

// measureAll measures each cell once, with the services in reverse order if run is odd.
func (t *pauseTable) measureAll(ctx context.Context, run int) error {
	services := slices.Concat(t.services...)
	if run%2 == 1 {
		slices.Reverse(services)
	}
	for _, s := range t.scenarios {
		for _, p := range services {
			if !p.offers(s) {
				continue
			}
			if err := errors.Join(t.measure(ctx, s, p), ctx.Err()); err != nil {
				return fmt.Errorf("%s, %s: %w", s.name, p.name(), err)
			}
		}
	}
	return nil
}

// measure starts a new service each time, because a used one would keep its peak.
func (t *pauseTable) measure(ctx context.Context, s scenario, p paused) error {
	dir, err := os.MkdirTemp(diskHome, "ticketing-peer-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	defer p.stop()
	if err := p.open(ctx, dir, s); err != nil {
		return err
	}
	if err := t.settle(ctx); err != nil {
		return err
	}
	if service, ok := p.(*pausedOurs); ok && s.operations {
		return t.probe(ctx, s, p, service.operations(ctx, s))
	}
	if err := t.probe(ctx, s, p, commonEvents(ctx, s, p)); err != nil {
		return err
	}
	peak, err := p.peakBytes()
	t.add(pauseRow{s.name, "peak memory, MiB"}, p, float64(peak)/(1<<20))
	return err
}

func commonEvents(ctx context.Context, s scenario, p paused) []event {
	if s.keys+s.carts+s.waiters == 0 {
		return []event{{name: "nothing", cause: doNothing}}
	}
	events := []event{{name: "filling", cause: func() error { return p.fill(ctx, s) }}}
	if s.durable {
		events = append(events, event{name: "a snapshot", cause: func() error { return p.snapshot(ctx) }})
	}
	return events
}

func (t *pauseTable) probe(ctx context.Context, s scenario, p paused, events []event) error {
	acquire := func(key string) error { return p.acquire(ctx, key) }
	for _, e := range events {
		if e.prepare != nil {
			if err := e.prepare(); err != nil {
				return fmt.Errorf("before %s: %w", e.name, err)
			}
		}
		longest, err := probePauses(acquire, e.cause)
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if service, ok := p.(*pausedOurs); ok {
			if err := service.checkTerm(); err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
		}
		t.add(pauseRow{s.name, e.name + ", ms"}, p, longest.Seconds()*1000)
	}
	return nil
}

func (t *pauseTable) settle(ctx context.Context) error {
	if t.idleWait <= 0 {
		return nil
	}
	settled, err := idle.Await(ctx, t.idleWait)
	if !settled {
		t.disturbed++
	}
	return err
}
