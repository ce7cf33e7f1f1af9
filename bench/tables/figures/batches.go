package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	batchSize      = 100
	batchConns     = 16
	roundCreations = 3_000_000 // room for what all rounds of a run create
	probeRate      = 500       // acquires per second of the lock client
	probeDepth     = 2048      // lets it keep that rate through a stall of 4 s
)

var (
	batchPollCPU     = &definition{load: "polls at the leader", figure: "leader CPU per poll, µs", digits: 1}
	batchPollRate    = &definition{load: batchPollCPU.load, figure: "polls/s"}
	batchLockP99     = &definition{load: batchPollCPU.load, figure: "a lock client's p99, ms", digits: 1}
	batchFollowerCPU = &definition{load: "polls through a follower", figure: batchPollCPU.figure, digits: 1}
	batchCreations   = &definition{load: "creations at the leader", figure: "creations/s"}
)

// operationsOf returns a load of batches. operation appends the fields of the n-th operation.
func operationsOf(operation func(fields []byte, n int) []byte) *load.HTTP {
	var body []byte
	return &load.HTTP{Status: http.StatusAccepted, Batch: batchSize, Request: func(n int) (string, string, string) {
		body = body[:0]
		for i := range batchSize {
			body = append(body, ",{"...)
			body = operation(body, n*batchSize+i)
			body = append(body, '}')
		}
		body[0] = '['
		return http.MethodPost, "/v1/batch", string(body) + "]"
	}}
}

// appendBuyer appends the field id as buyerPath has it, without the cost of fmt.
func appendBuyer(fields []byte, n int) []byte {
	const zeros = "000000000000000000000000000000000000"
	digits := strconv.Itoa(n)
	fields = append(fields, `"id":"`+zeros...)
	fields = append(fields[:len(fields)-len(digits)], digits...)
	return append(fields, '"')
}

// creations returns a load that creates the waiters from first on.
func creations(first int, batched bool) *load.HTTP {
	if batched {
		return operationsOf(func(fields []byte, n int) []byte {
			return append(appendBuyer(fields, first+n), `,"op":"create",`+waitFields...)
		})
	}
	return &load.HTTP{Status: http.StatusAccepted, Request: func(n int) (string, string, string) {
		return http.MethodPut, buyerPath(first + n), waitTerms
	}}
}

// randomPolls returns a load that polls the first count waiters.
func randomPolls(count int, batched bool) *load.HTTP {
	if batched {
		return operationsOf(func(fields []byte, _ int) []byte {
			return append(appendBuyer(fields, rand.N(count)), `,"op":"wait"`...)
		})
	}
	return &load.HTTP{Status: http.StatusAccepted, Request: func(int) (string, string, string) {
		return http.MethodPost, buyerPath(rand.N(count)) + "/wait", ""
	}}
}

// fill creates count waiters in batches.
func (s *sale) fill(count int) error { return s.fillWith(creations(0, true), count) }

// fillWith sends whole batches of h until they hold count operations.
func (s *sale) fillWith(h *load.HTTP, count int) error {
	h.Count = (count + batchSize - 1) / batchSize
	return s.create(h, batchConns, 4*patience)
}

// create sends all requests of h to the leader, and counts their reservations as progress.
func (s *sale) create(h *load.HTTP, conns int, within time.Duration) error {
	talk, err := h.Connect(s.target(s.leader.HTTP), conns)
	if err != nil {
		return err
	}
	defer func() { _ = talk.Close() }()
	return h.Advance(within, func(answered int) bool {
		filled.Store(int64(answered * max(1, h.Batch)))
		return answered == h.Count
	})
}

// throughput is what a saturating load achieves.
type throughput struct{ perSecond, leaderMicros float64 }

func (s *sale) saturate(addr string, h *load.HTTP, round scale) (throughput, error) {
	conns := pollConns
	if h.Batch > 0 {
		conns = batchConns
	}
	talk, err := h.Connect(s.target(addr), conns)
	if err != nil {
		return throughput{}, err
	}
	return s.run(talk, round)
}

// run measures a load and closes it.
func (s *sale) run(talk *load.Talk, round scale) (throughput, error) {
	result, err := talk.Run(load.CPUOf(s.leader.PID()), round.warm, round.measure)
	return throughput{result.GrantsPerSecond, 1e6 * result.ServerCores / result.GrantsPerSecond}, errors.Join(err, talk.Close())
}

var errProbeOver = errors.New("the load has ended")

// probe returns a percentile of a lock client's acquires during work, in ms. Each counts from when it was due.
func (s *sale) probe(percentile float64, work func() error) (float64, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	var over atomic.Bool
	worked := make(chan error, 1)
	go func() { // ends with work
		worked <- work()
		over.Store(true)
	}()
	target := s.target(s.leader.Addr)
	target.Watch = func(time.Duration, *load.Result) error {
		if over.Load() {
			return errProbeOver
		}
		return nil
	}
	client := load.OwnKeys(1, probeDepth, load.MinKeyBytes, 0, time.Hour)
	client.Rate = probeRate
	result, err := client.Run(target)
	failure := <-worked
	if !errors.Is(err, errProbeOver) {
		return 0, errors.Join(failure, fmt.Errorf("lock client: %w", err))
	}
	if refused := result.Busy + result.TimedOut + result.Lost; refused > 0 {
		return 0, errors.Join(failure, fmt.Errorf("lock client: %d acquires failed", refused))
	}
	return load.Microseconds(result.AcquireTimes, percentile) / 1e3, failure
}

// alternate measures sides 0 and 1, in an order that changes with the round.
func alternate[T any](round int, measure func(side int) (T, error)) (values [2]T, err error) {
	for _, side := range [2]int{round % 2, 1 - round%2} {
		values[side], err = measure(side)
		if err != nil {
			break
		}
	}
	return values, err
}

// longRounds returns the number and the scale of rounds that are long enough for a p99 and a garbage collection.
func (c *command) longRounds() (int, scale) {
	return min(5, c.scale.rounds), c.inRounds(min(3, c.scale.rounds)).scale
}

// batches compares batches with single requests on three nodes.
func (c *command) batches(r *report, _ int) error {
	r.sides = [2]string{fmt.Sprint("batches of ", batchSize), "single requests"}
	rounds, round := c.longRounds()
	count := c.scale.reservations
	return withSaleOf(c.server, members, func(s *sale) error {
		if err := s.fill(count); err != nil {
			return err
		}
		err := r.middle(rounds, func(r *report, n int) error { return s.comparePolls(r, count, n, round) })
		if err != nil {
			return err
		}
		return r.middle(rounds, func(r *report, n int) error {
			created, err := alternate(n, func(side int) (throughput, error) {
				return s.saturate(s.leader.HTTP, creations(unusedBuyers(2*n+side), side == 1), round)
			})
			r.add(batchCreations, created[1].perSecond, created[0].perSecond)
			return err
		})
	}, roomFor(count+roundCreations))
}

// unusedBuyers returns the start of the n-th range of buyers that no fill reaches.
func unusedBuyers(n int) int { return (n + 1) * 2 * maxWaiting }

func (s *sale) comparePolls(r *report, count, n int, round scale) error {
	var p99 [2]float64
	direct, err := alternate(n, func(side int) (_ throughput, err error) {
		p99[side], err = s.probe(99, func() error {
			_, err := s.saturate(s.leader.HTTP, randomPolls(count, side == 1), round)
			return err
		})
		if err != nil {
			return throughput{}, err
		}
		return s.saturate(s.leader.HTTP, randomPolls(count, side == 1), round.halved()) // without the lock client's share of the CPU
	})
	if err != nil {
		return err
	}
	forwarded, err := alternate(n, func(side int) (throughput, error) {
		return s.saturate(s.follower.HTTP, randomPolls(count, side == 1), round.halved())
	})
	r.add(batchPollCPU, direct[1].leaderMicros, direct[0].leaderMicros)
	r.add(batchPollRate, direct[1].perSecond, direct[0].perSecond)
	r.add(batchLockP99, p99[1], p99[0])
	r.add(batchFollowerCPU, forwarded[1].leaderMicros, forwarded[0].leaderMicros)
	return err
}

func (s scale) halved() scale {
	s.warm /= 2
	s.measure /= 2
	return s
}
