package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
)

// httpLocks is Ticketing with reservations used as locks over the HTTP API.
type httpLocks struct{ ours }

func (h *httpLocks) name() string { return h.ours.name() + ", HTTP" }

func (h *httpLocks) how() string { return "`PUT` with `queue` and a long poll, then `DELETE`" }

func (h *httpLocks) start(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return h.startFleet(ctx, fleet.Options{Bin: h.bin, Nodes: h.nodes, Dir: dir, Durable: h.durable, HTTP: true, Env: []string{"LOG_LEVEL=error"}})
}

func (h *httpLocks) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	if depth > 1 {
		return load.Result{}, errNot // HTTP clients do not pipeline
	}
	return h.lock(conns, conns, d)
}

func (h *httpLocks) handOvers(waiters int, d time.Duration) (load.Result, error) {
	return h.lock(waiters+1, 1, d)
}

// lock spreads the connections over new keys, because the reservations of an earlier run outlive their connections.
func (h *httpLocks) lock(conns, keys int, d time.Duration) (load.Result, error) {
	at := h.fleet.Nodes[0]
	if leader := h.fleet.Leader(); leader != nil {
		at = leader
	}
	run := time.Now().UnixNano()
	locks := &load.HTTPLocks{Key: func(conn int) string { return fmt.Sprintf("%019d-%04d", run, conn%keys) }}
	target := load.Target{Addr: at.HTTP, Token: []byte(h.fleet.Token), CPU: h.cpu()}
	return talkThrough(locks.Connect, target, conns, d)
}
