package main

import (
	"time"
)

var (
	crowdPollCPU   = &definition{load: "polls in batches", figure: "CPU per poll, µs", digits: 1}
	crowdPollRate  = &definition{load: crowdPollCPU.load, figure: "polls/s"}
	crowdPollStall = &definition{load: crowdPollCPU.load, figure: "a lock client's longest acquire, ms", absolute: true}
	crowdFillRate  = &definition{load: "filling in batches", figure: "creations/s", absolute: true}
	crowdFillStall = &definition{load: crowdFillRate.load, figure: crowdPollStall.figure, absolute: true}
	crowdMemory    = &definition{load: "filling and polls", figure: "peak RSS per waiter, bytes", absolute: true}
)

// crowd fills a standalone node with waiters, and compares its polls with those of a node that has a tenth of them.
func (c *command) crowd(r *report, _ int) error {
	counts := [2]int{c.scale.crowd / 10, c.scale.crowd}
	r.sides = [2]string{grouped(counts[1]) + " waiting", grouped(counts[0]) + " waiting"}
	return withSaleOf(c.server, 1, func(small *sale) error {
		if err := small.fill(counts[0]); err != nil {
			return err
		}
		return withSaleOf(c.server, 1, func(large *sale) error {
			began := time.Now()
			stall, err := large.probe(100, func() error { return large.fill(counts[1]) })
			if err != nil {
				return err
			}
			r.add(crowdFillRate, float64(counts[1])/time.Since(began).Seconds(), 0)
			r.add(crowdFillStall, stall, 0)
			if err := c.pollCrowds(r, [2]*sale{small, large}, counts); err != nil {
				return err
			}
			peak, err := large.peakMiB()
			r.add(crowdMemory, peak*(1<<20)/float64(counts[1]), 0)
			return err
		}, roomFor(counts[1]+batchSize))
	}, roomFor(counts[0]+batchSize))
}

// pollCrowds reports means, because a large heap is collected in few of the rounds, and a median would leave that cost out.
func (c *command) pollCrowds(r *report, sales [2]*sale, counts [2]int) error {
	rounds, _ := c.longRounds()
	var perSecond, micros [2]float64
	var longest float64
	for n := range rounds {
		_, err := alternate(n, func(side int) (float64, error) {
			s := sales[side]
			stall, err := s.probe(100, func() error {
				polled, err := s.saturate(s.leader.HTTP, randomPolls(counts[side], true), c.scale)
				perSecond[side] += polled.perSecond
				micros[side] += polled.perSecond * polled.leaderMicros
				return err
			})
			if side == 1 {
				longest = max(longest, stall)
			}
			return stall, err
		})
		if err != nil {
			return err
		}
	}
	r.add(crowdPollCPU, micros[1]/perSecond[1], micros[0]/perSecond[0])
	r.add(crowdPollRate, perSecond[1]/float64(rounds), perSecond[0]/float64(rounds))
	r.add(crowdPollStall, longest, 0)
	return nil
}
