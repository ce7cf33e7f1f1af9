package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/ticketing-go/ticketing/bench/checkout/job"
	"github.com/ticketing-go/ticketing/bench/fleet"
)

const (
	nodes    = 3
	dataHome = "/var/tmp" // unlike /tmp, never a tmpfs
)

var errLeader = errors.New("the cluster has no steady leader; measure on an idle machine")

// startCluster starts three durable nodes. The shops connect to their leader.
func (s *stage) startCluster(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp(dataHome, "ticketing-checkout")
	if err != nil {
		return err
	}
	s.stops = append(s.stops, func() { _ = os.RemoveAll(dir) })
	settings := fleet.Options{
		Bin: filepath.Join(o.build, "ticketingd"), Nodes: nodes, Dir: dir,
		Durable: true, Open: true, HTTP: true, Env: []string{"ADMIN_TOKEN=" + rand.Text()},
	}
	if o.nodeCores != "" {
		settings.Prefix = func(int) []string { return []string{"taskset", "--cpu-list", o.nodeCores} }
	}
	s.cluster, err = fleet.New(settings)
	if err != nil {
		return err
	}
	s.stops = append(s.stops, s.cluster.Kill)
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}
	s.leader = s.cluster.Leader()
	if s.leader == nil {
		return errLeader
	}
	return nil
}

// prepareCluster sets the permits of a turn. It fails under another leader, which clients would reach without the network's delay.
func (s *stage) prepareCluster(m job.Method) error {
	if s.cluster.Leader() != s.leader {
		return errLeader
	}
	if m.Lock != job.Permit {
		return nil
	}
	_, err := s.leader.Semaphore(http.MethodPatch, job.Semaphore, fmt.Sprintf(`{"capacity": %d}`, m.Permits))
	return err
}
