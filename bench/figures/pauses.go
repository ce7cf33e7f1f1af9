package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/pauses"
	"github.com/ticketing-go/ticketing/client"
)

// probeTerms let an acquire outlast a pause, so that it is measured instead of failing.
var probeTerms = []client.AcquireOption{client.Wait(20 * time.Second), client.Lease(30 * time.Second), client.Work(0)}

// showPauses measures the waits for a grant during each event. With --old, the releases take turns at going first.
func (c *command) showPauses(ctx context.Context, started time.Time) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // or the probe would wait for the goroutine that causes the event
	sides := [][2]string{{c.server, ""}}
	if c.old != "" {
		sides = append(sides, [2]string{c.old, ", old"})
	}
	var table pauses.Table
	for range c.runs {
		for _, nodes := range []int{members, 1} {
			for _, side := range sides {
				column := map[int]string{1: "1 node", members: "3 nodes"}[nodes] + side[1]
				err := c.probeEvents(ctx, side[0], nodes, func(event string, r pauses.Result) {
					fmt.Fprintf(os.Stderr, "%s: %s: %+v\n", column, event, r)
					table.Add(event, column, r)
				})
				if err != nil {
					return fmt.Errorf("%s: %w", column, err)
				}
			}
		}
		slices.Reverse(sides)
	}
	return c.say(placeOf("pauses"), started, c.runs, table.Markdown())
}

// probeEvents fills a door of new durable nodes, and causes each event in turn.
func (c *command) probeEvents(ctx context.Context, bin string, nodes int, record func(string, pauses.Result)) error {
	env := []string{roomFor(c.scale.reservations + batchSize), "MAX_KEYS=1200000", "MAX_CONNECTIONS=8192"}
	if nodes == 1 {
		env = append(env, "PERSIST=all")
	}
	return withSaleIn(fleet.Options{Bin: bin, Nodes: nodes, Durable: true, Env: env}, func(s *sale) (err error) {
		h := &housekeeping{sale: s, scale: c.scale}
		var addrs []string
		for _, n := range s.Nodes {
			addrs = append(addrs, n.Addr)
		}
		h.broker, err = client.Open(strings.Join(addrs, ","), client.Token(s.Token), client.Logger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return err
		}
		defer func() { _ = h.broker.Close() }()
		err = s.control(http.MethodPatch, "door", `{"open_at":"+1h","shuffle":true}`)
		if err := errors.Join(err, s.fill(c.scale.reservations)); err != nil {
			return err
		}
		for _, e := range h.events() {
			if e.needsCluster && nodes == 1 {
				continue
			}
			r, err := h.probe(ctx, e)
			if err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
			record(e.name, r)
		}
		return nil
	})
}

// probe fails if the event causes an election that it does not expect.
func (h *housekeeping) probe(ctx context.Context, e event) (r pauses.Result, err error) {
	if e.prepare != nil {
		if err := e.prepare(); err != nil {
			return r, err
		}
	}
	r, err = pauses.Probe(func(key string) error {
		ticket, err := h.broker.Acquire(ctx, key, probeTerms...)
		if err != nil {
			return err
		}
		return ticket.Close()
	}, e.cause)
	if err != nil || len(h.Nodes) == 1 {
		return r, err
	}
	elections, err := h.elections()
	if err == nil && elections != e.elections {
		err = fmt.Errorf("%v elections, want %v", elections, e.elections)
	}
	return r, err
}
