package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/history"
)

const (
	doorBuyers  = 24 // who queue at the semaphore
	seatBuyers  = 8  // who queue for key sets
	saleSeats   = 12
	doorRate    = 50 // permits per second; at the larger capacities it is the tighter limit
	minCapacity = 2  // permits
	maxCapacity = 8  // permits
	retryPause  = 20 * time.Millisecond
	drainWithin = time.Minute // for the last buyers to be served
)

// sale is the reservation load of one chapter: buyers, and an operator who keeps changing their semaphore. Every request goes to a
// random member and is sent once, so that the history shows each attempt.
type sale struct {
	door               string // the semaphore's name, and the prefix of IDs and keys
	nodes              []*fleet.Node
	token, adminToken  string
	rec                *history.Recorder
	http               *http.Client
	cancel             context.CancelFunc
	running            sync.WaitGroup
	closing            atomic.Bool  // no new purchase starts
	admitted, unserved atomic.Int64 // purchases that got a permit; that the drain cut short
}

// startSale starts the load, which runs until stop.
func (d *drill) startSale(prefix string, seed uint64) *sale {
	ctx, cancel := context.WithCancel(context.Background())
	s := &sale{
		door: prefix + "-door", nodes: d.fleet.Nodes, token: d.fleet.Token, adminToken: d.adminToken, rec: d.rec, cancel: cancel,
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: doorBuyers + seatBuyers}},
	}
	s.running.Go(func() { s.operate(ctx, rand.New(rand.NewPCG(seed, 0))) }) // stop ends it
	for i := 1; i <= doorBuyers+seatBuyers; i++ {
		b := &buyer{sale: s, number: i, rnd: rand.New(rand.NewPCG(seed, uint64(i)))}
		s.running.Go(func() { b.shop(ctx) }) // stop ends it
	}
	return s
}

// stop lets the buyers finish their purchases, and fails if one is never served.
func (s *sale) stop() error {
	s.closing.Store(true)
	giveUp := time.AfterFunc(drainWithin, s.cancel)
	defer giveUp.Stop()
	s.running.Wait()
	s.cancel()
	s.http.CloseIdleConnections()
	if n := s.unserved.Load(); n > 0 {
		return fmt.Errorf("%w: %d buyers were not served within %v", errStall, n, drainWithin)
	}
	return nil
}

// awaitAdmission waits until the semaphore admits another buyer.
func (s *sale) awaitAdmission() error {
	before := s.admitted.Load()
	deadline := time.Now().Add(readyWithin)
	for s.admitted.Load() == before {
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: no permit within %v", errStall, readyWithin)
		}
		time.Sleep(retryPause)
	}
	return nil
}

// object is a JSON request body.
type object map[string]any

// operate creates the semaphore and uses each of its controls in random order. It leaves the semaphore open.
func (s *sale) operate(ctx context.Context, rnd *rand.Rand) {
	change := func(action string, body object, effects ...history.Control) {
		for ctx.Err() == nil {
			node := s.nodes[rnd.IntN(len(s.nodes))]
			acknowledged := s.control(ctx, node, action, body, effects)
			if acknowledged {
				return
			}
			time.Sleep(retryPause)
		}
	}
	capacity := func(n int) history.Control { return history.Control{Rule: history.OverCapacity, Permits: n} }
	running := history.Control{Rule: history.WhileStopped, Permits: math.MaxInt}
	opening := history.Control{Rule: history.BeforeOpening, Permits: math.MaxInt}
	change("", object{"capacity": minCapacity, "rate": fmt.Sprintf("%d/s", doorRate)},
		capacity(minCapacity), running, opening, history.Control{Rule: history.OverRate, Interval: time.Second / doorRate})
	for !s.closing.Load() {
		time.Sleep(upTo(rnd, time.Second))
		stop := upTo(rnd, time.Second/2)
		switch rnd.IntN(6) {
		case 0, 1:
			change([]string{"/pause", "/close"}[rnd.IntN(2)], nil, history.Control{Rule: history.WhileStopped})
			time.Sleep(stop)
			change("/resume", nil, running)
		case 2:
			opening.NotBefore = s.rec.Now() + stop
			change("", object{"open_at": time.Now().Add(stop).Format(time.RFC3339Nano)}, opening)
		default:
			n := minCapacity + rnd.IntN(maxCapacity-minCapacity+1)
			change("", object{"capacity": n}, capacity(n))
		}
	}
	change("/resume", nil, running) // in case a delayed pause has arrived
}

// control makes one attempt to change the semaphore, and reports whether it was acknowledged.
func (s *sale) control(ctx context.Context, n *fleet.Node, action string, body object, effects []history.Control) bool {
	method := http.MethodPost
	if action == "" {
		method = http.MethodPatch
	}
	call := s.rec.Now()
	status, _, err := s.send(ctx, method, n.Admin+"/semaphores/"+s.door+action, s.adminToken, body)
	if unsent(err) || status == http.StatusServiceUnavailable {
		return false
	}
	for _, c := range effects {
		c.Semaphore = s.door
		c.Call, c.Return = call, s.rec.Now()
		c.Acknowledged = status == http.StatusOK
		s.rec.AddControl(c)
	}
	return status == http.StatusOK
}

// send makes one HTTP request.
func (s *sale) send(ctx context.Context, method, target, token string, body object) (status int, response []byte, err error) {
	var text []byte
	if body != nil {
		text, err = json.Marshal(body)
		if err != nil {
			return 0, nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+target, bytes.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	response, err = io.ReadAll(resp.Body)
	return resp.StatusCode, response, err
}

// unsent reports whether a request failed before it reached a server.
func unsent(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

func upTo(rnd *rand.Rand, d time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(d))) }
