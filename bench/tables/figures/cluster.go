package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	members     = 3
	formTimeout = 30 * time.Second
)

var errNoLeader = errors.New("no leader, though all are ready")

// cluster compares a cluster of three with the ceiling, or with a cluster of the old release. Both run all the time, and one is under load.
func (c *command) cluster(r *report, i int) error {
	short := c.inRounds(c.scale.rounds)
	name := "ceiling"
	if c.old != "" {
		name = "old"
	}
	loads := []struct {
		load   load.Visits
		figure *definition
		value  func(load.Result) float64
	}{
		{short.ownKeys(64, 16), cluster16, func(r load.Result) float64 { return r.RepliesPerSecond }},
		{short.ownKeys(1, 1), cluster1, func(r load.Result) float64 { return r.AcquireP50 }},
	}
	return c.withClusterReference(func(reference load.Target) error {
		return withLeader(c.server, func(product load.Target) error {
			return r.middle(c.scale.rounds, func(r *report, n int) error {
				for _, l := range loads {
					values, err := alternate(i+n, func(side int) (float64, error) {
						result, err := c.attempt([2]load.Target{reference, product}[side], [2]string{name, "cluster"}[side], l.load, r)
						return l.value(result), err
					})
					if err != nil {
						return err
					}
					r.add(l.figure, values[1], values[0])
				}
				return nil
			})
		})
	})
}

func (c *command) withClusterReference(measure func(load.Target) error) (err error) {
	if c.old != "" {
		return withLeader(c.old, measure)
	}
	ceiling, err := daemon.StartCeiling(daemon.Options{Bin: c.ceiling, Token: token})
	if err != nil {
		return err
	}
	defer stopping(ceiling, &err)
	return measure(target(ceiling))
}

// withLeader starts a cluster, calls measure with its leader, and ends it. The target's CPU is that of all members.
func withLeader(bin string, measure func(leader load.Target) error) error {
	return withFleetOf(fleet.Options{Bin: bin}, func(f *fleet.Fleet, leader *fleet.Node) error {
		var pids []int
		for _, n := range f.Nodes {
			pids = append(pids, n.PID())
		}
		return measure(load.Target{Addr: leader.Addr, Token: []byte(f.Token), CPU: load.CPUOf(pids...)})
	})
}

// withFleetOf is withLeader for a measurement that needs the processes, or further options.
func withFleetOf(o fleet.Options, measure func(f *fleet.Fleet, leader *fleet.Node) error) error {
	o.Nodes, o.Env = members, append(o.Env, "LOG_LEVEL=error")
	return withStarted(o, func(f *fleet.Fleet) error {
		leader := f.Leader()
		if leader == nil {
			return errNoLeader
		}
		return errors.Join(measure(f, leader), f.Stop())
	})
}

// withStarted starts a fleet in a temporary directory, calls measure, and kills what still runs.
func withStarted(o fleet.Options, measure func(*fleet.Fleet) error) (err error) {
	o.Dir, err = os.MkdirTemp("", "ticketing-figures-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	f, err := fleet.New(o)
	if err != nil {
		return err
	}
	defer f.Kill()
	ctx, cancel := context.WithTimeout(context.Background(), formTimeout)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		return err
	}
	return measure(f)
}
