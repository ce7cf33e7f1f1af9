package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const (
	members     = 3
	formTimeout = 30 * time.Second
)

var errNoLeader = errors.New("no leader, though all are ready")

// withFleetOf starts a cluster, calls measure with it and its leader, and ends it.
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
