package main

import (
	"errors"

	"github.com/ticketing-go/ticketing/bench/load"
)

var (
	commitCPU  = &definition{load: "3 nodes, one hot key, 64 waiters", figure: "CPU of all members per handoff, µs", digits: 1}
	commitRate = &definition{load: "3 nodes, one hot key, 64 waiters", figure: "handoffs/s"}
)

// commit compares the cost of a commit with that in an older release. On one hot key, each handoff is one commit.
func (c *command) commit(r *report, run int) error {
	if c.old == "" {
		return errors.New("this part compares two releases: pass --old")
	}
	short := c.inRounds(c.scale.rounds).scale
	hot := load.HotKeys{Keys: 1, Waiters: 64, KeyBytes: load.MinKeyBytes, Warm: short.warm, Measure: short.measure}
	micros := func(of load.Result) float64 { return 1e6 * of.ServerCores / of.GrantsPerSecond }
	return withLeader(c.old, func(old load.Target) error {
		return withLeader(c.server, func(current load.Target) error {
			return r.middle(c.scale.rounds, func(r *report, round int) error {
				targets := [2]load.Target{current, old}
				got, err := alternate(run+round, func(side int) (load.Result, error) {
					return c.attempt(targets[side], r.sides[side], hot, r)
				})
				if err != nil {
					return err
				}
				r.add(commitCPU, micros(got[0]), micros(got[1]))
				r.add(commitRate, got[0].GrantsPerSecond, got[1].GrantsPerSecond)
				return nil
			})
		})
	})
}
