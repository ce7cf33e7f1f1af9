package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	keyBytes   = 24
	voidTries  = 3 // a void run is run again so often
	hotKeys    = 4 // 16384 waiters a key at most, so 58,000 need four
	lightCount = 64
	crowdCount = 1000 // waiters of one key, each with a connection
)

var errVoid = errors.New("every attempt was invalid")

// loadRun is one load that a server can be put under.
type loadRun interface {
	Run(load.Target) (load.Result, error)
}

func target(p *daemon.Process) load.Target {
	return load.Target{Addr: p.Addr, Token: []byte(p.Token), CPU: load.CPUOf(p.PID)}
}

// attempt puts a load on a server and repeats it while it is void.
func (c *command) attempt(t load.Target, side string, l loadRun, r *report) (load.Result, error) {
	for range voidTries {
		result, err := l.Run(t)
		if err != nil {
			return result, fmt.Errorf("%s: %w", side, err)
		}
		fmt.Fprintf(os.Stderr, "%-8s %v\n", side, result)
		if result.Void == "" {
			return result, nil
		}
		r.voids++
	}
	return load.Result{}, fmt.Errorf("%s: %w", side, errVoid)
}

// contest is two servers that are compared, the reference first.
type contest struct {
	sides [2]*daemon.Process
	names [2]string
}

// pair runs a load on both sides, the first one first in even rounds.
func (c *command) pair(on contest, l loadRun, round int, r *report) (results [2]load.Result, err error) {
	for _, side := range [2]int{round % 2, 1 - round%2} {
		if results[side], err = c.attempt(target(on.sides[side]), on.names[side], l, r); err != nil {
			return results, fmt.Errorf("%w\n%s", err, on.sides[side].Log())
		}
	}
	return results, nil
}

func (c *command) ownKeys(conns, depth int) load.Visits {
	return load.OwnKeys(conns, depth, keyBytes, c.scale.warm, c.scale.measure)
}

func (c *command) hotKey(waiters int) load.HotKeys {
	return load.HotKeys{Keys: 1, Waiters: waiters, KeyBytes: keyBytes, Warm: c.scale.warm, Measure: c.scale.measure}
}

func (c *command) product(env ...string) (*daemon.Process, error) {
	return daemon.StartProduct(daemon.Options{Bin: c.server, Env: env, Token: token})
}

// reference starts what the product is compared with: the old one, or the ceiling with as many event loops.
func (c *command) reference(product *daemon.Process) (*daemon.Process, string, error) {
	if c.old != "" {
		p, err := daemon.StartProduct(daemon.Options{Bin: c.old, Token: token})
		return p, "old", err
	}
	loops, err := daemon.Loops(product.Admin)
	if err != nil {
		return nil, "", err
	}
	p, err := daemon.StartCeiling(daemon.Options{
		Bin: c.ceiling, Args: []string{"-read-buffer", strconv.Itoa(c.readBuffer), "-loops", strconv.Itoa(loops)}, Token: token,
	})
	return p, "ceiling", err
}

// stopping ends a server and keeps the first error.
func stopping(p *daemon.Process, err *error) {
	if e := p.Stop(); e != nil && *err == nil {
		*err = fmt.Errorf("%w\n%s", e, p.Log())
	}
}

// loads measures rates, CPU and latencies of both sides, and of a relay.
func (c *command) loads(r *report, i int) (err error) {
	product, err := c.product()
	if err != nil {
		return err
	}
	defer stopping(product, &err)
	reference, name, err := c.reference(product)
	if err != nil {
		return err
	}
	defer stopping(reference, &err)
	sides := contest{[2]*daemon.Process{reference, product}, [2]string{name, "product"}}
	hot := sides
	if c.old == "" {
		relay, startErr := daemon.StartCeiling(daemon.Options{Bin: c.ceiling, Args: []string{"-relay", "-loops", "1", "-read-buffer", strconv.Itoa(c.readBuffer)}, Token: token})
		if startErr != nil {
			return startErr
		}
		defer stopping(relay, &err)
		hot.sides[0], hot.names[0] = relay, "relay"
	}
	short := c.inRounds(c.scale.rounds)
	return r.middle(c.scale.rounds, func(r *report, n int) error {
		if err := short.shallow(r, i+n, sides); err != nil || c.only == onlyShallow {
			return err
		}
		single, err := short.own(r, i+n, sides)
		if err != nil {
			return err
		}
		return short.hotKeys(r, i+n, hot, single)
	})
}

// onlyShallow selects shallow alone among the loads.
const onlyShallow = "64x1"

// shallow measures many connections with one request in flight each.
func (c *command) shallow(r *report, round int, sides contest) error {
	at1, err := c.pair(sides, c.ownKeys(64, 1), round, r)
	if err != nil {
		return err
	}
	r.add(rate1, at1[1].RepliesPerSecond, at1[0].RepliesPerSecond)
	r.add(cpu1, at1[1].ServerCPUPerOp, at1[0].ServerCPUPerOp)
	return nil
}

// own measures keys that nobody else wants, and returns what a lone client came to.
func (c *command) own(r *report, round int, sides contest) (single [2]load.Result, err error) {
	at16, err := c.pair(sides, c.ownKeys(64, 16), round, r)
	if err != nil {
		return single, err
	}
	r.add(rate16, at16[1].RepliesPerSecond, at16[0].RepliesPerSecond)
	r.add(cpu16, at16[1].ServerCPUPerOp, at16[0].ServerCPUPerOp)
	at48, err := c.pair(sides, c.ownKeys(64, 48), round, r)
	if err != nil {
		return single, err
	}
	r.add(rate48, at48[1].RepliesPerSecond, at48[0].RepliesPerSecond)
	if single, err = c.pair(sides, c.ownKeys(1, 1), round, r); err != nil {
		return single, err
	}
	r.add(acquire1, single[1].AcquireP50, single[0].AcquireP50)
	return single, nil
}

// hotKeys measures hand-overs. The ceiling has no queue: there the reference is the lone client of single, on the ceiling for the time
// of one, and on the product for how many there are in a second. What can be had of that is shown by a relay, which does no more for a
// hand-over than read once and write twice.
func (c *command) hotKeys(r *report, round int, sides contest, single [2]load.Result) error {
	alone := c.old == ""
	for _, l := range []struct {
		waiters              int
		rate, relayed, relay *definition
	}{{lightCount, hotRate, relayedRate, relayRate}, {crowdCount, crowdedRate, relayedCrowd, relayCrowd}} {
		hot, err := c.pair(sides, c.hotKey(l.waiters), round, r)
		if err != nil {
			return err
		}
		time, rate := hot[0].HandOverP50, hot[0].GrantsPerSecond
		if alone {
			time, rate = single[0].RoundTripP50, single[1].RepliesPerSecond
		}
		if l.waiters == lightCount {
			r.add(handOver, hot[1].HandOverP50, time)
		}
		r.add(l.rate, hot[1].GrantsPerSecond, rate)
		if alone {
			r.add(l.relayed, hot[1].GrantsPerSecond, hot[0].GrantsPerSecond)
			r.add(l.relay, hot[0].GrantsPerSecond, rate)
		}
	}
	return nil
}

// ballast compares the CPU of an operation on a full server with that on one where little is present.
func (c *command) ballast(r *report, i int) (err error) {
	env := []string{"MAX_TOTAL_WAITERS=65536", "MAX_WAITERS=16384", "MAX_KEYS=2000000"}
	var sides [2]*daemon.Process
	for side, b := range [2]load.Ballast{
		{Keys: lightCount, Waiters: lightCount, HotKeys: 1, Conns: 4, KeyBytes: keyBytes},
		{Keys: c.scale.ballastKeys, Waiters: c.scale.ballastWaiters, HotKeys: hotKeys, Conns: 64, KeyBytes: keyBytes},
	} {
		if sides[side], err = c.product(env...); err != nil {
			return err
		}
		defer stopping(sides[side], &err)
		present, err := b.Hold(target(sides[side]))
		if err != nil {
			return err
		}
		defer present.Close()
	}
	results, err := c.pair(contest{sides, [2]string{"light", "ballast"}}, c.ownKeys(64, 16), i, r)
	if err != nil {
		return err
	}
	r.add(ballastCPU, results[1].ServerCPUPerOp, results[0].ServerCPUPerOp)
	for side, b := range [2]int{lightCount, c.scale.ballastWaiters} {
		if err := c.stillPresent(sides[side], b); err != nil {
			return err
		}
	}
	return nil
}

// memory measures what a waiter and an idle connection cost.
func (c *command) memory(r *report, _ int) (err error) {
	p, err := c.product("MAX_TOTAL_WAITERS=65536", "MAX_WAITERS=16384", "MAX_CONNECTIONS=8192")
	if err != nil {
		return err
	}
	defer stopping(p, &err)
	// Hardly anything has been scraped yet: garbage of that would leave pages for the connections to use.
	before, err := p.RSS()
	if err != nil {
		return err
	}
	idle, err := load.Connect(target(p), c.scale.idle)
	if err != nil {
		return err
	}
	after, err := p.RSS()
	idle.Close()
	if err != nil {
		return err
	}
	r.add(perConnection, float64(after-before)/float64(c.scale.idle), 0)
	return c.waiterMemory(r)
}

func (c *command) waiterMemory(r *report) (err error) {
	p, err := c.product("MAX_TOTAL_WAITERS=65536", "MAX_WAITERS=16384")
	if err != nil {
		return err
	}
	defer stopping(p, &err)
	few, err := load.Ballast{Waiters: lightCount, HotKeys: hotKeys, Conns: 64, KeyBytes: keyBytes}.Hold(target(p))
	if err != nil {
		return err
	}
	defer few.Close()
	before, err := p.HeapFloor(c.scale.heapWait)
	if err != nil {
		return err
	}
	waiters := c.scale.ballastWaiters - lightCount
	many, err := load.Ballast{Waiters: waiters, HotKeys: hotKeys, Conns: 64, KeyBytes: keyBytes}.Hold(target(p))
	if err != nil {
		return err
	}
	defer many.Close()
	after, err := p.HeapFloor(c.scale.heapWait)
	if err != nil {
		return err
	}
	r.add(perWaiter, float64(after-before)/float64(waiters), 0)
	return c.stillPresent(p, c.scale.ballastWaiters)
}

// stillPresent checks that the waiters that a measurement was about were there to its end.
func (c *command) stillPresent(p *daemon.Process, waiters int) error {
	m, err := p.Metrics()
	if err != nil {
		return err
	}
	got, err := m.Get(daemon.MetricWaiters)
	if err == nil && int(got) != waiters {
		err = fmt.Errorf("%d waiters are present, want %d", int(got), waiters)
	}
	return err
}

// placesRound is how long joins and plain acquires are measured before they change places. For the same time of measurement, rounds of
// half a second were seen to leave the median of the ratios twice as uncertain on a busy machine.
const placesRound = 100 * time.Millisecond

// places compares joins with plain acquires, on one server.
func (c *command) places(r *report, _ int) (err error) {
	r.sides = [2]string{"resumable (`J`)", "plain (`A`)"}
	p, err := c.product()
	if err != nil {
		return err
	}
	defer stopping(p, &err)
	rounds := max(1, int(c.scale.measure/placesRound))
	short := c.inRounds(rounds)
	parts := []struct {
		load      loadRun
		rate, cpu *definition
		value     func(load.Result) float64
	}{
		{short.ownKeys(64, 16), placesRate, placesCPU, func(r load.Result) float64 { return r.RepliesPerSecond }},
		{short.hotKey(lightCount), placesHotRate, placesHotCPU, func(r load.Result) float64 { return r.GrantsPerSecond }},
	}
	return r.middle(rounds, func(r *report, n int) error {
		for _, part := range parts {
			var results [2]load.Result
			for _, side := range [2]int{n % 2, 1 - n%2} {
				t := target(p)
				t.Joins = side == 0
				if results[side], err = c.attempt(t, r.sides[side], part.load, r); err != nil {
					return err
				}
			}
			r.add(part.rate, part.value(results[0]), part.value(results[1]))
			r.add(part.cpu, results[0].ServerCPUPerOp, results[1].ServerCPUPerOp)
		}
		return nil
	})
}
