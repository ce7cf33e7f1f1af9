package main

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/frames"
)

const (
	waitersPerClient = 1000
	manyKeys         = 64
	failoverHold     = time.Millisecond // how long holders keep a key while the waiters return
	bystanderPause   = 2 * time.Millisecond
	waitersTimeout   = time.Minute
)

// waiterFigures are the rows of one number of keys.
type waiterFigures struct{ arrival, bystander, overtaking, memory *definition }

func newWaiterFigures(name string) waiterFigures {
	return waiterFigures{
		arrival:    &definition{load: name, figure: "time until all are queued, none rejected, s", absolute: true, digits: 2},
		bystander:  &definition{load: name, figure: "another client's p99 during the arrival, ms", absolute: true, digits: 1},
		overtaking: &definition{load: name, figure: "grants out of FIFO order", absolute: true},
		memory:     &definition{load: name, figure: "peak RSS, MiB", absolute: true},
	}
}

var (
	onOneKey   = newWaiterFigures("1,000,000 waiters, 1 key")
	onManyKeys = newWaiterFigures("1,000,000 waiters, 64 keys")
	// onOneKey has one event loop, whatever the machine's default.
	onTwoLoops   = newWaiterFigures("1,000,000 waiters, 1 key, 2 event loops")
	onEightLoops = newWaiterFigures("1,000,000 waiters, 1 key, 8 event loops")

	waitingCPU    = &definition{load: "1,000,000 idle waiters", figure: "server CPU, % of a core", absolute: true, digits: 1}
	disconnectP99 = &definition{load: "1,000,000 waiters disconnect", figure: "another client's p99, ms", absolute: true, digits: 1}
	longQueueRate = &definition{load: "1,000,000 waiters, 1 key, 1 connection", figure: "handoffs/s", reference: "1,000 waiters"}
	returnTime    = &definition{load: "leader killed, 1,000,000 waiters, 64 keys", figure: "time until all have resumed, none lost, s", absolute: true, digits: 2}
	returnOrder   = &definition{load: "leader killed, keys held for 1 ms", figure: "grants out of FIFO order, worst key", absolute: true}
)

// waiters measures a standalone node with a million waiters.
func (c *command) waiters(r *report, run int) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3)) // the bystander must not wait for the generator
	return errors.Join(
		c.arriveAndDrain(r, 1, onOneKey, "EVENT_LOOPS=1"),
		c.arriveAndDrain(r, 1, onTwoLoops, "EVENT_LOOPS=2"),
		c.arriveAndDrain(r, 1, onEightLoops, "EVENT_LOOPS=8"),
		c.arriveAndDrain(r, manyKeys, onManyKeys),
		c.waitAndDisconnect(r),
		c.longQueue(r, run),
	)
}

func (c *command) clients() int { return c.scale.waiters / waitersPerClient }

// withQueues starts a server and connects clients, whose waiters have yet to arrive.
func (c *command) withQueues(clients, keys, waiters int, measure func(*daemon.Process, *load.Queues) error, env ...string) (err error) {
	server, err := c.product(env...)
	if err != nil {
		return err
	}
	defer stopping(server, &err)
	q, err := load.NewQueues(target(server), clients, keys, waiters)
	if err != nil {
		return err
	}
	defer q.Close()
	return measure(server, q)
}

func (c *command) arriveAndDrain(r *report, keys int, rows waiterFigures, env ...string) error {
	return c.withQueues(c.clients(), keys, c.scale.waiters, func(server *daemon.Process, q *load.Queues) error {
		began := time.Now()
		p99, lastToken, err := bystander(server, q.Arrive)
		if err != nil {
			return err
		}
		r.add(rows.arrival, time.Since(began).Seconds(), 0)
		r.add(rows.bystander, p99, 0)
		if err := q.Drain(lastToken + 1); err != nil {
			return err
		}
		r.add(rows.overtaking, float64(q.Overtaking()), 0)
		peak, err := server.PeakRSS()
		r.add(rows.memory, float64(peak)/(1<<20), 0)
		return err
	}, env...)
}

func (c *command) waitAndDisconnect(r *report) error {
	return c.withQueues(c.clients(), 1, c.scale.waiters, func(server *daemon.Process, q *load.Queues) error {
		var idle load.Result
		window := load.Window{Server: load.CPUOf(server.PID)}
		if err := errors.Join(q.Arrive(), q.Idle(c.scale.warm), window.Open(), q.Idle(c.scale.measure), window.Close(&idle)); err != nil {
			return err
		}
		r.add(waitingCPU, 100*idle.ServerCores, 0)
		p99, _, err := bystander(server, func() error {
			q.Close()
			return awaitNoWaiters(server)
		})
		r.add(disconnectP99, p99, 0)
		return err
	})
}

func awaitNoWaiters(server *daemon.Process) error {
	deadline := time.Now().Add(waitersTimeout)
	for time.Now().Before(deadline) {
		m, err := server.Metrics()
		if err != nil || m[daemon.MetricWaiters] == 0 {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return daemon.ErrNotIdle
}

// longQueue uses a single connection on both sides, so that they differ in nothing but the length of the queue.
func (c *command) longQueue(r *report, run int) error {
	return c.withQueues(1, 1, crowdCount, func(_ *daemon.Process, short *load.Queues) error {
		return c.withQueues(1, 1, c.scale.waiters, func(_ *daemon.Process, long *load.Queues) error {
			if err := errors.Join(short.Arrive(), long.Arrive()); err != nil {
				return err
			}
			return r.middle(c.scale.rounds, func(r *report, n int) error {
				queues := [2]*load.Queues{short, long}
				measure := c.inRounds(2 * c.scale.rounds).scale.measure
				rates, err := alternate(run+n, func(side int) (float64, error) { return queues[side].Cycle(measure) })
				if err != nil {
					return err
				}
				r.add(longQueueRate, rates[1], rates[0])
				return nil
			})
		})
	})
}

// waitersReturn kills the leader of three nodes under a million waiters.
func (c *command) waitersReturn(r *report, _ int) error {
	return withFleetOf(fleet.Options{Bin: c.server}, func(f *fleet.Fleet, leader *fleet.Node) error {
		t := load.Target{Addr: leader.Addr, Token: []byte(f.Token)}
		for _, n := range f.Members {
			if n != leader {
				t.Others = append(t.Others, n.Addr)
			}
		}
		q, err := load.NewQueues(t, c.clients(), manyKeys, c.scale.waiters)
		if err != nil {
			return err
		}
		defer q.Close()
		if err := q.Arrive(); err != nil {
			return err
		}
		killed := time.Now()
		leader.Kill()
		if err := q.Return(failoverHold); err != nil {
			return fmt.Errorf("after the kill: %w", err)
		}
		r.add(returnTime, time.Since(killed).Seconds(), 0)
		r.add(returnOrder, float64(q.Overtaking()), 0)
		return nil
	})
}

// bystander acquires and releases a key of its own while storm runs, and once afterwards. It returns the p99 of its requests in
// milliseconds, corrected for those that a stall kept it from sending, and its last token.
func bystander(server *daemon.Process, storm func() error) (p99 float64, last uint64, err error) {
	c, err := frames.Open(server.Addr, "", []byte(server.Token), waitersTimeout)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = c.Close() }()
	ended := make(chan error, 1)     // its length says that the storm is over
	go func() { ended <- storm() }() // ends with the storm, which is awaited below
	times, key := load.NewHistogram(), []byte("bystander")
	for over := false; !over && err == nil; {
		over = len(ended) > 0
		began := time.Now()
		last, err = c.AcquireKey(key, 60, waitersTimeout)
		if err == nil {
			granted := time.Now()
			err = errors.Join(c.ReleaseKey(key, last, waitersTimeout),
				times.RecordCorrectedValue(int64(time.Since(granted)), int64(bystanderPause)),
				times.RecordCorrectedValue(int64(granted.Sub(began)), int64(bystanderPause)))
		}
		time.Sleep(bystanderPause)
	}
	return load.Microseconds(times, 99) / 1000, last, errors.Join(err, <-ended)
}
