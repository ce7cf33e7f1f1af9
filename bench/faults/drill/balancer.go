package main

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const (
	probeEvery   = 200 * time.Millisecond
	probeTimeout = time.Second
)

// balancer knows which members pass the HTTP API's /readyz, as the load balancer of a deployment does.
type balancer struct {
	ready []atomic.Bool // by place
}

// startBalancer probes the members until ctx ends.
func (s *sale) startBalancer(ctx context.Context) *balancer {
	b := &balancer{ready: make([]atomic.Bool, len(s.nodes))}
	for _, n := range s.nodes {
		go func() { // ends with ctx, which stop cancels
			for ctx.Err() == nil {
				b.ready[n.Place].Store(s.isReady(ctx, n))
				time.Sleep(probeEvery)
			}
		}()
	}
	return b
}

func (s *sale) isReady(ctx context.Context, n *fleet.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	r, err := s.send(ctx, http.MethodGet, n.HTTP+"/readyz", s.token, nil)
	return err == nil && r.status == http.StatusOK
}

func (b *balancer) routesTo(n *fleet.Node) bool { return b.ready[n.Place].Load() }
