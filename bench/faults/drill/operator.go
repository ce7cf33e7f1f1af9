package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
)

// purgeOneIn is how many of the operator's interventions there are to one purge.
const purgeOneIn = 12

// operate creates the semaphore and uses each of its controls in random order. It leaves the semaphore open.
func (s *sale) operate(ctx context.Context, rnd *rand.Rand) {
	capacity := func(n int) history.Control { return history.Control{Rule: history.OverCapacity, Permits: n} }
	running := history.Control{Rule: history.WhileStopped, Permits: math.MaxInt}
	opening := history.Control{Rule: history.BeforeOpening, Permits: math.MaxInt}
	s.change(ctx, rnd, "", object{"capacity": minCapacity, "rate": fmt.Sprintf("%d/s", doorRate)},
		capacity(minCapacity), running, opening, history.Control{Rule: history.OverRate, Interval: time.Second / doorRate})
	for !s.closing.Load() {
		time.Sleep(upTo(rnd, time.Second))
		stop := upTo(rnd, time.Second/2)
		switch rnd.IntN(6) {
		case 0, 1:
			s.change(ctx, rnd, []string{"/pause", "/close"}[rnd.IntN(2)], nil, history.Control{Rule: history.WhileStopped})
			time.Sleep(stop)
			s.change(ctx, rnd, "/resume", nil, running)
		case 2:
			opening.NotBefore = s.rec.Now() + stop
			s.change(ctx, rnd, "", object{"open_at": time.Now().Add(stop).Format(time.RFC3339Nano)}, opening)
		default:
			n := minCapacity + rnd.IntN(maxCapacity-minCapacity+1)
			s.change(ctx, rnd, "", object{"capacity": n}, capacity(n))
		}
	}
	s.change(ctx, rnd, "/resume", nil, running) // in case a delayed pause has arrived
}

// change repeats a change to the semaphore until it is acknowledged, or ctx ends.
func (s *sale) change(ctx context.Context, rnd *rand.Rand, action string, body object, effects ...history.Control) {
	for ctx.Err() == nil {
		node := s.nodes[rnd.IntN(len(s.nodes))]
		acknowledged := s.control(ctx, node, action, body, effects)
		if acknowledged {
			return
		}
		time.Sleep(retryPause)
	}
}

// control makes one attempt to change the semaphore, and reports whether it was acknowledged.
func (s *sale) control(ctx context.Context, n *fleet.Node, action string, body object, effects []history.Control) bool {
	method := http.MethodPost
	if action == "" {
		method = http.MethodPatch
	}
	call := s.rec.Now()
	r, err := s.send(ctx, method, n.Admin+"/semaphores/"+s.door+action, s.adminToken, body)
	if unsent(err) || r.status == http.StatusServiceUnavailable {
		return false
	}
	for _, c := range effects {
		c.Semaphore = s.door
		c.Call, c.Return = call, s.rec.Now()
		c.Acknowledged = r.status == http.StatusOK
		s.rec.AddControl(c)
	}
	return r.status == http.StatusOK
}

// intervene promotes and removes buyers, and sometimes purges the semaphore. It repeats nothing that fails.
func (s *sale) intervene(ctx context.Context, rnd *rand.Rand) {
	for !s.closing.Load() {
		time.Sleep(upTo(rnd, time.Second))
		node := s.nodes[rnd.IntN(len(s.nodes))]
		seen := s.lastSeen.Load()
		switch {
		case seen == nil:
		case rnd.IntN(purgeOneIn) == 0:
			s.purge(ctx, node, rnd.IntN(2) == 0)
		case rnd.IntN(2) == 0:
			s.actOn(ctx, node, history.Promote, seen)
		default:
			s.actOn(ctx, node, history.Remove, seen)
		}
	}
}

// actOn promotes or removes the reservation that seen reports.
func (s *sale) actOn(ctx context.Context, n *fleet.Node, verb history.Verb, seen *history.Request) {
	q := history.Request{Cart: seen.Cart, Verb: verb, Target: seen.Serial, State: history.Unreported, Call: s.rec.Now()}
	target := fmt.Sprintf("%s/reservations/%s/%s?serial=%d", n.Admin, q.Cart.ID, verb, q.Target)
	r, err := s.send(ctx, http.MethodPost, target, s.adminToken, nil)
	q.Return = s.rec.Now()
	var view struct {
		State history.State
		Ended history.Cause
	}
	switch {
	case unsent(err) || r.status == http.StatusServiceUnavailable:
		return
	case err != nil || r.status == http.StatusBadGateway:
	case r.status == http.StatusNotFound || r.status == http.StatusConflict:
		q.State = history.Rejected
	case r.status == http.StatusOK && json.Unmarshal(r.body, &view) == nil:
		q.State, q.Cause = view.State, view.Ended
	default:
		s.rec.Stray(fmt.Sprintf("%v: %d %s", &q, r.status, r.body))
	}
	s.rec.AddRequest(q)
}

func (s *sale) purge(ctx context.Context, n *fleet.Node, holders bool) {
	p := history.Purge{Semaphore: s.door, Holders: holders, Call: s.rec.Now()}
	r, err := s.send(ctx, http.MethodPost, n.Admin+"/semaphores/"+s.door+"/purge", s.adminToken, object{"holders": holders})
	p.Return = s.rec.Now()
	switch {
	case unsent(err) || r.status == http.StatusServiceUnavailable:
		return
	case err != nil || r.status == http.StatusBadGateway:
	case r.status == http.StatusOK:
		p.Acknowledged = true
	default:
		s.rec.Stray(fmt.Sprintf("%+v: %d %s", p, r.status, r.body))
	}
	s.rec.AddPurge(p)
}
