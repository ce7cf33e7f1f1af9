package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

const (
	// costWorkers browsers send their requests one after another, which fills the gate's batches as a rush does.
	costWorkers = 256
	// frontBuyers warm a gate up. They are not measured, because the first of them make long polls.
	frontBuyers = 2 * costWorkers
	// longPollTime is the last part of a buyer's wait, in which the page makes long polls.
	longPollTime = time.Minute
)

// costScale is the size of the part costs.
type costScale struct {
	rounds                 int // an odd number
	visits, reloads, polls int // in each round
	admissionRate          int // per second; their long polls must fit the gate's share of connections
	settle, admit          time.Duration
}

var (
	wholeCosts = costScale{rounds: 5, visits: 1000, reloads: 2000, polls: 5000, admissionRate: 10, settle: 7 * time.Second, admit: 8 * time.Second}
	quickCosts = costScale{rounds: 1, visits: 300, reloads: 300, polls: 300, admissionRate: 5, settle: 2 * time.Second, admit: 3 * time.Second}
)

// cost is what a gate, its server and their browsers have used, in the order of costFigures.
type cost [4]float64

var costFigures = [len(cost{})]string{"gate CPU, µs", "server CPU, µs", "bytes from the browser", "bytes to the browser"}

// per returns what was used since an earlier reading, for each of count operations.
func (c cost) per(count int, since cost) cost {
	for i := range c {
		c[i] = (c[i] - since[i]) / float64(count)
	}
	return c
}

// costRows are the rows of each operation.
type costRows struct{ visit, reload, poll, admission []*definition }

// The rows without and with --old.
var ownCosts, pairedCosts = newCostRows(true), newCostRows(false)

func newCostRows(absolute bool) costRows {
	of := func(operation string) (rows []*definition) {
		for _, figure := range costFigures {
			rows = append(rows, &definition{load: operation, figure: figure, absolute: absolute})
		}
		return rows
	}
	return costRows{
		visit:     of("an arrival: a new connection, two redirects and the page"),
		reload:    of("a reload"),
		poll:      of("a poll"),
		admission: of("an admission: a minute of long polls, and one page of the shop"),
	}
}

func (r costRows) all() []*definition { return slices.Concat(r.visit, r.reload, r.poll, r.admission) }

// programs are a gate and its server.
type programs struct{ cli, server string }

// meteredRoom is a gate with its server and its browsers.
type meteredRoom struct {
	gate     *daemon.Process
	server   int // PID
	browsers *browsers
	joined   int
}

// costs measures what each thing that a buyer does costs a gate and a standalone node.
func (c *command) costs(r *report, run int) error {
	shop, err := c.startCeiling("-http")
	if err != nil {
		return err
	}
	defer shop.Kill()
	sides, rows := []programs{{c.cli, c.server}}, ownCosts
	if c.old != "" {
		sides, rows = append(sides, programs{cliBeside(c.old), c.old}), pairedCosts
	}
	size := c.scale.costs
	err = withRooms(sides, shop.Addr, "1/m", frontBuyers+size.rounds*size.visits, func(rooms []*meteredRoom) error {
		return size.measureRequests(r, rows, rooms)
	})
	if err != nil {
		return err
	}
	return addCosts(r, rows.admission, run, len(sides), func(side int) (cost, error) {
		return size.admissionCost(sides[side], shop.Addr)
	})
}

// addCosts measures one side, or two in an order that alternates with round.
func addCosts(r *report, rows []*definition, round, sides int, measure func(side int) (cost, error)) error {
	costs, err := alternate(round, func(side int) (cost, error) {
		if side >= sides {
			return cost{}, nil
		}
		return measure(side)
	})
	if err != nil {
		return err
	}
	for i, row := range rows {
		r.add(row, costs[0][i], costs[1][i])
	}
	return nil
}

// withRooms runs a room for each side, with that rate and number of browsers.
func withRooms(sides []programs, shop, rate string, count int, measure func([]*meteredRoom) error) error {
	if len(sides) == 0 {
		return measure(nil)
	}
	return withSaleOf(sides[0].server, 1, func(s *sale) error {
		if err := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d,"rate":%q}`, allPermits, rate)); err != nil {
			return err
		}
		gate, err := s.startGate(sides[0].cli, shop)
		if err != nil {
			return err
		}
		defer gate.Kill()
		room := &meteredRoom{gate: gate, server: s.leader.PID(), browsers: newBrowsers(gate.Addr, count)}
		defer room.browsers.close()
		return withRooms(sides[1:], shop, rate, count, func(others []*meteredRoom) error {
			return measure(append([]*meteredRoom{room}, others...))
		})
	})
}

func (s costScale) measureRequests(r *report, rows costRows, rooms []*meteredRoom) error {
	for _, room := range rooms {
		if err := room.warmUp(); err != nil {
			return err
		}
	}
	operations := []struct {
		rows  []*definition
		verb  crowd.Verb
		count int
	}{{rows.visit, crowd.Join, s.visits}, {rows.reload, crowd.Reload, s.reloads}, {rows.poll, crowd.Poll, s.polls}}
	return r.middle(s.rounds, func(r *report, round int) error {
		for _, op := range operations {
			measure := func(side int) (cost, error) { return rooms[side].costOf(op.verb, op.count) }
			if err := addCosts(r, op.rows, round, len(rooms), measure); err != nil {
				return err
			}
		}
		return nil
	})
}

// warmUp fills the front of the queue, and opens the connections that polls share.
func (m *meteredRoom) warmUp() error {
	for _, verb := range []crowd.Verb{crowd.Join, crowd.Poll} {
		if err := m.send(verb, frontBuyers, 0, frontBuyers); err != nil {
			return err
		}
	}
	m.joined = frontBuyers
	return nil
}

// costOf returns the mean cost of count requests. Joins bring new buyers, whose turn never comes.
func (m *meteredRoom) costOf(verb crowd.Verb, count int) (cost, error) {
	first := frontBuyers
	if verb == crowd.Join {
		first = m.joined
		m.joined += count
	}
	before, err := m.used()
	if err != nil {
		return cost{}, err
	}
	if err := m.send(verb, count, first, m.joined-first); err != nil {
		return cost{}, err
	}
	after, err := m.used()
	return after.per(count, before), err
}

// send makes count requests for the buyers from first on. Each buyer belongs to one worker.
func (m *meteredRoom) send(verb crowd.Verb, count, first, buyers int) error {
	errs := make([]error, costWorkers)
	var workers sync.WaitGroup
	for worker := range costWorkers {
		workers.Go(func() { // ends with its share
			for n := 0; n < count && errs[worker] == nil; n++ {
				if n%buyers%costWorkers == worker {
					errs[worker] = m.ask(verb, first+n%buyers)
				}
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs...)
}

func (m *meteredRoom) ask(verb crowd.Verb, buyer int) error {
	reply, err := m.browsers.Ask(context.Background(), crowd.Request{Buyer: buyer, Verb: verb})
	if err == nil && reply.State != crowd.Waiting && buyer >= frontBuyers {
		return fmt.Errorf("buyer %d is not waiting: %+v", buyer, reply)
	}
	return err
}

func (m *meteredRoom) used() (cost, error) {
	gate, gateErr := load.CPUTime(m.gate.PID)
	server, serverErr := load.CPUTime(m.server)
	used := cost{
		float64(gate.Microseconds()), float64(server.Microseconds()),
		float64(m.browsers.sent.Load()), float64(m.browsers.received.Load()),
	}
	return used, errors.Join(gateErr, serverErr)
}

// admissionCost measures a room in which nearly all buyers are in their last minute. Each second, it
// serves one second of the long polls of as many buyers as it admits in a minute.
func (s costScale) admissionCost(side programs, shop string) (mean cost, err error) {
	duration := s.settle + s.admit
	buyers := s.admissionRate * int((duration + longPollTime).Seconds())
	err = withRooms([]programs{side}, shop, fmt.Sprintf("%d/s", s.admissionRate), buyers, func(rooms []*meteredRoom) error {
		var readings []cost
		var admitted []int
		var readErr error
		read := func(sample crowd.Sample) {
			settled := sample.At >= s.settle && sample.Stages[crowd.Outside] == 0
			if settled && sample.At < duration+time.Second/2 {
				used, err := rooms[0].used()
				readings, admitted = append(readings, used), append(admitted, sample.Admitted())
				readErr = errors.Join(readErr, err)
			}
		}
		result, err := crowd.Run(context.Background(), rooms[0].browsers, crowd.Options{
			Buyers: buyers, Pace: float64(s.admissionRate), Over: s.settle / 4, Duration: duration + time.Second/2,
			Workers: costWorkers, Progress: read,
		})
		if err := errors.Join(err, readErr); err != nil {
			return err
		}
		last := len(readings) - 1
		if result.Retries > 0 || last < 0 || admitted[last] == admitted[0] {
			return fmt.Errorf("the room did not admit steadily: %d retries; %s", result.Retries, result.LastProblem)
		}
		mean = readings[last].per(admitted[last]-admitted[0], readings[0])
		return nil
	})
	return mean, err
}
