package main

import (
	"context"
	"errors"
	"slices"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

var errNoLeader = errors.New("the cluster has no leader")

// startFollower returns the HTTP address of a follower, whose cluster of three is in memory and has the held seats.
func (s *stage) startFollower(ctx context.Context) (string, error) {
	cluster, err := fleet.New(fleet.Options{Bin: s.server, Nodes: 3, Dir: s.dir, HTTP: true, Open: true, Env: []string{"CLIENT_TOKENS=" + token}})
	if err != nil {
		return "", err
	}
	s.cluster = cluster
	if err := cluster.Start(ctx); err != nil {
		return "", err
	}
	leader := cluster.Leader()
	if leader == nil {
		return "", errNoLeader
	}
	follower := cluster.Members[(slices.Index(cluster.Members, leader)+1)%len(cluster.Members)]
	return follower.HTTP, s.holdSeats(ctx, leader.HTTP)
}
