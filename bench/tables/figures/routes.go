package main

import (
	"errors"
	"fmt"

	"github.com/ticketing-go/ticketing/bench/load"
)

// routeLoad is a load on the single routes, in round n.
type routeLoad struct {
	figure  *definition
	measure func(s *sale, n int) (throughput, error)
}

// routes compares the single routes with those of an older daemon, on three nodes each.
func (c *command) routes(r *report, _ int) error {
	if c.old == "" {
		return errors.New("it needs --old")
	}
	round := c.inRounds(c.scale.rounds).scale
	locks := func(conns, keys int) func(*sale, int) (throughput, error) {
		return func(s *sale, n int) (throughput, error) {
			// An earlier round leaves its keys held.
			h := &load.HTTPLocks{Key: func(conn int) string { return fmt.Sprint(conns, "-", keys, "-", n, "-", conn%keys) }}
			talk, err := h.Connect(s.target(s.leader.HTTP), conns)
			if err != nil {
				return throughput{}, err
			}
			return s.run(talk, round)
		}
	}
	loads := []routeLoad{
		{routeHandoffs, locks(64, 1)},
		{routeFewHandoffs, locks(4, 1)},
		{routePairs, locks(64, 64)},
		{routePolls, func(s *sale, _ int) (throughput, error) {
			return s.saturate(s.leader.HTTP, randomPolls(c.scale.pollers, false), round)
		}},
		{routeForwarded, func(s *sale, _ int) (throughput, error) {
			return s.saturate(s.follower.HTTP, randomPolls(c.scale.pollers, false), round)
		}},
		{routeCreations, func(s *sale, n int) (throughput, error) {
			return s.saturate(s.leader.HTTP, creations(unusedBuyers(n), false), round)
		}},
	}
	return withSaleOf(c.old, members, func(old *sale) error {
		return withSaleOf(c.server, members, func(current *sale) error {
			if err := errors.Join(old.enqueue(c.scale.pollers), current.enqueue(c.scale.pollers)); err != nil {
				return err
			}
			return r.middle(c.scale.rounds, func(r *report, n int) error {
				for _, l := range loads {
					sides, err := alternate(n, func(side int) (throughput, error) { return l.measure([2]*sale{old, current}[side], n) })
					if err != nil {
						return err
					}
					r.add(l.figure, sides[1].perSecond, sides[0].perSecond)
				}
				return nil
			})
		})
	})
}

var (
	routeHandoffs    = &definition{load: "one hot key, 64 clients", figure: "handoffs/s"}
	routeFewHandoffs = &definition{load: "one hot key, 4 clients", figure: "handoffs/s"}
	routePairs       = &definition{load: "64 × 1", figure: "pairs/s"}
	routePolls       = &definition{load: "64 connections to the leader", figure: "polls/s"}
	routeForwarded   = &definition{load: "64 connections to a follower", figure: "polls/s"}
	routeCreations   = &definition{load: routePolls.load, figure: "creations/s"}
)
