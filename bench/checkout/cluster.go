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
func (s *stage) startCluster(ctx context.Context, build string) error {
	dir, err := os.MkdirTemp(dataHome, "ticketing-checkout")
	if err != nil {
		return err
	}
	s.stops = append(s.stops, func() { _ = os.RemoveAll(dir) })
	s.cluster, err = fleet.New(fleet.Options{
		Bin: filepath.Join(build, "ticketingd"), Nodes: nodes, Dir: dir,
		Durable: true, Open: true, HTTP: true, Env: []string{"ADMIN_TOKEN=" + rand.Text()},
	})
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
