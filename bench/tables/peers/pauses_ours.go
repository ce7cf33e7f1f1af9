package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/client"
)

const (
	waitFields = `"semaphore":"door","idle_seconds":3600`
	adminToken = "bench-peers-admin-token"
)

// probeTerms let an acquire outlast a pause, so that it is measured instead of failing.
var probeTerms = []client.AcquireOption{client.Wait(20 * time.Second), client.Lease(30 * time.Second), client.Work(0)}

// pausedOurs is Ticketing.
type pausedOurs struct {
	ours
	leader *fleet.Node
	term   uint64 // of a cluster's leader
}

func (o *pausedOurs) offers(s scenario) bool {
	return s.durable || o.nodes == 1
}

func (o *pausedOurs) open(ctx context.Context, dir string, s scenario) (err error) {
	options := fleet.Options{Bin: o.bin, Nodes: o.nodes, Dir: dir, Durable: s.durable, HTTP: true, Env: []string{
		"LOG_LEVEL=error", "ADMIN_TOKEN=" + adminToken, "MAX_CONNECTIONS=8192", "MAX_KEYS=1200000", "MAX_RESERVATIONS=1200000",
	}}
	if s.durable && o.nodes == 1 {
		options.Env = append(options.Env, "PERSIST=all")
	}
	ctx, cancel := context.WithTimeout(ctx, upWithin)
	defer cancel()
	if err := o.startFleet(ctx, options); err != nil {
		return err
	}
	if err := o.findLeader(ctx); err != nil {
		return err
	}
	o.broker, err = o.connect(ctx)
	return err
}

func (o *pausedOurs) findLeader(ctx context.Context) error {
	return await(ctx, func() (err error) {
		o.leader, err = o.serving()
		if err == nil && o.nodes > 1 {
			o.term, err = o.leader.Term()
		}
		return err
	})
}

// checkTerm fails after an election, which must not pass for an ordinary pause.
func (o *pausedOurs) checkTerm() error {
	if o.nodes == 1 {
		return nil
	}
	term, err := o.leader.Term()
	if err == nil && term != o.term {
		return fmt.Errorf("%d unexpected elections", term-o.term)
	}
	return err
}

func (o *pausedOurs) connect(ctx context.Context) (*client.Broker, error) {
	var addrs []string
	for _, n := range o.fleet.Nodes {
		addrs = append(addrs, n.Addr)
	}
	broker, err := client.Open(strings.Join(addrs, ","), client.Token(o.fleet.Token), client.Logger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return broker, broker.WaitReady(ctx)
}

func (o *pausedOurs) fill(_ context.Context, s scenario) error {
	switch {
	case s.carts > 0:
		return o.reserve(s.carts, http.StatusOK, func(n int) string {
			return fmt.Sprintf(`"keys":["%s"],"lease_seconds":%.0f`, strings.Join(s.seatsOf(n), `","`), heldFor.Seconds())
		})
	case s.waiters > 0:
		if _, err := o.leader.Semaphore(http.MethodPatch, "door", `{"capacity":0,"open_at":"+1h","shuffle":true}`); err != nil {
			return err
		}
		return o.reserve(s.waiters, http.StatusAccepted, func(int) string { return waitFields })
	}
	return o.leader.Lock(seatFormat, s.keys, time.Now().Add(heldFor))
}

// reserve creates count reservations in batches. Each must get that status.
func (o *pausedOurs) reserve(count, status int, fields func(n int) string) error {
	const batchSize, conns = 100, 16
	h := &load.HTTP{Status: status, Batch: batchSize, Count: count / batchSize, Request: func(batch int) (string, string, string) {
		var operations []string
		for n := batch * batchSize; len(operations) < batchSize; n++ {
			operations = append(operations, `{"op":"create","id":"`+reservationID(n)+`",`+fields(n)+"}")
		}
		return http.MethodPost, "/v1/batch", "[" + strings.Join(operations, ",") + "]"
	}}
	talk, err := h.Connect(load.Target{Addr: o.leader.HTTP, Token: []byte(o.fleet.Token)}, conns)
	if err != nil {
		return err
	}
	defer func() { _ = talk.Close() }()
	return h.Advance(heldFor/2, func(answered int) bool { return answered == h.Count })
}

func (o *pausedOurs) acquire(ctx context.Context, key string) error {
	ticket, err := o.broker.Acquire(ctx, key, probeTerms...)
	if err != nil {
		return err
	}
	return ticket.Close()
}

// snapshot adds ballast until the leader has written a snapshot, and has deleted the newest segment of its log.
func (o *pausedOurs) snapshot(ctx context.Context) error {
	conn, err := frames.Open(o.leader.Addr, "", []byte(o.fleet.Token), upWithin)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	sets := ballastSets()
	write := func() error { return conn.CycleSets(sets, upWithin) }
	compacted := o.leader.WatchCompaction()
	return underBallast(ctx, write, func() (bool, error) { return compacted(), nil })
}

func (o *pausedOurs) peakBytes() (peak int64, _ error) {
	for _, n := range o.fleet.Nodes {
		bytes, err := (&daemon.Process{PID: n.PID()}).PeakRSS()
		if err != nil {
			return 0, err
		}
		peak = max(peak, bytes)
	}
	return peak, nil
}
