package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
)

const (
	doorBuyers  = 20 // who queue at the semaphore
	sleepers    = 3  // of those, who are absent for a while in every purchase
	seatBuyers  = 8  // who queue for key sets
	pickers     = 3  // who pick among those seats and others
	saleSeats   = 12
	doorRate    = 50 // permits per second; at the larger capacities it is the tighter limit
	minCapacity = 2  // permits
	maxCapacity = 8  // permits
	retryPause  = 20 * time.Millisecond
	drainWithin = time.Minute // for the last buyers to be served
)

// sale is the reservation load of one chapter: buyers, and an operator who keeps changing their semaphore and queue. Every request
// goes to a random member and is sent once, so that the history shows each attempt.
type sale struct {
	door               string // the semaphore's name, and the prefix of IDs and keys
	nodes              []*fleet.Node
	token, adminToken  string
	rec                *history.Recorder
	http               *http.Client
	tap                *tap          // for clients other than buyer
	crowd              *crowd.Result // once a crowd has stopped
	cancel             context.CancelFunc
	running            sync.WaitGroup
	closing            atomic.Bool                     // no new purchase starts
	lastSeen           atomic.Pointer[history.Request] // a recent response to a buyer at the semaphore
	lastAdmitted       atomic.Uint64                   // a serial
	admitted, unserved atomic.Int64                    // purchases that got a permit; that the drain cut short
}

// startSale starts the load, which runs until stop.
func (d *drill) startSale(prefix string, seed uint64) *sale {
	ctx, cancel := context.WithCancel(context.Background())
	transport := &http.Transport{MaxIdleConnsPerHost: doorBuyers + seatBuyers + pickers}
	s := &sale{
		door: prefix + "-door", nodes: d.fleet.Nodes, token: d.fleet.Token, adminToken: d.adminToken, rec: d.rec, cancel: cancel,
		http: &http.Client{Transport: transport}, tap: &tap{next: transport, rec: d.rec, purchases: map[string]*purchase{}},
	}
	if d.crowd > 0 {
		d.startCrowd(ctx, s, seed)
		return s
	}
	s.running.Go(func() { s.operate(ctx, rand.New(rand.NewPCG(seed, 0))) })    // stop ends it
	s.running.Go(func() { s.intervene(ctx, rand.New(rand.NewPCG(^seed, 0))) }) // stop ends it
	var balanced *balancer
	if d.fault != nil {
		balanced = s.startBalancer(ctx)
	}
	buyers := doorBuyers + seatBuyers
	if d.before == "" { // the previous release has no picks
		buyers += pickers
	}
	for i := 1; i <= buyers; i++ {
		b := &buyer{sale: s, number: i, rnd: rand.New(rand.NewPCG(seed, uint64(i)))}
		if i%2 == 0 {
			b.balancer = balanced
		}
		s.running.Go(func() { b.shop(ctx) }) // stop ends it
	}
	if err := s.startLibraryBuyers(ctx, seed); err != nil {
		s.rec.Stray(err.Error())
	}
	return s
}

// endSale stops the sale of the chapter, and adds to the result what only the sale knows.
func (d *drill) endSale() {
	s := d.sale
	var err error
	switch {
	case d.injected(): // an injected bug may block the queue, so do not wait for it
		s.cancel()
		_ = s.stop()
	case d.crowd > 0: // its queue would take minutes to drain
		err = s.awaitAdmissions(1)
		s.cancel()
		err = errors.Join(err, s.stop())
	default:
		err = errors.Join(s.awaitAdmission(), s.stop())
	}
	d.result.fail(err)
	d.result.batched += s.tap.batched
	d.result.streamed += int(s.tap.streamed.Load())
	if s.crowd != nil {
		d.result.addCrowd(s.crowd)
	}
	d.checkServedDirectly()
}

// checkServedDirectly fails if the sale has missed the way in which real callers are served.
func (d *drill) checkServedDirectly() {
	all, direct := d.fleet.HTTPRequests()
	d.result.notes = append(d.result.notes, fmt.Sprintf("sale: the running nodes served %d of %d requests directly", direct, all))
	// These sales are cut short, perhaps right after a restart has reset the nodes' counters.
	cutShort := d.injected() || d.crowd > 0
	mustCount := !cutShort && slices.ContainsFunc(d.fleet.Nodes, (*fleet.Node).Running)
	switch {
	case all == 0 && mustCount:
		d.result.failures = append(d.result.failures, "no node has counted a request of the sale")
	case d.sale.tap.streamed.Load() == 0 && mustCount && d.before == "":
		d.result.failures = append(d.result.failures, "no stream has carried a call of the sale")
	case direct+int(d.sale.tap.upgrades.Load()) < all && runtime.GOOS == "linux":
		d.result.failures = append(d.result.failures, "some requests were not served directly")
	}
}

// stop lets the buyers finish their purchases, and fails if one is never served.
func (s *sale) stop() error {
	s.closing.Store(true)
	giveUp := time.AfterFunc(drainWithin, s.cancel)
	defer giveUp.Stop()
	s.running.Wait()
	s.cancel()
	if !eventually(readyWithin, func() bool { return s.tap.streams.Load() == 0 }) {
		s.rec.Stray("a stream has outlasted the sale")
	}
	s.http.CloseIdleConnections()
	if n := s.unserved.Load(); n > 0 {
		return fmt.Errorf("%w: %d buyers were not served within %v", errStall, n, drainWithin)
	}
	return nil
}

// awaitAdmission waits until the semaphore admits another buyer.
func (s *sale) awaitAdmission() error { return s.awaitAdmissions(s.admitted.Load() + 1) }

// awaitAdmissions waits until the semaphore has admitted n buyers in all.
func (s *sale) awaitAdmissions(n int64) error {
	if !eventually(readyWithin, func() bool { return s.admitted.Load() >= n }) {
		return fmt.Errorf("%w: no permit within %v", errStall, readyWithin)
	}
	return nil
}

func (s *sale) seat(n int) string { return fmt.Sprintf("%s/seat-%d", s.door, n) }

// urls returns the base URL of each member's HTTP API.
func (s *sale) urls() (urls []string) {
	for _, n := range s.nodes {
		urls = append(urls, "http://"+n.HTTP)
	}
	return urls
}

// object is a JSON request body.
type object map[string]any

// send makes one HTTP request.
func (s *sale) send(ctx context.Context, method, target, token string, body object) (r response, err error) {
	var text []byte
	if body != nil {
		text, err = json.Marshal(body)
		if err != nil {
			return r, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+target, bytes.NewReader(text))
	if err != nil {
		return r, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.http.Do(req)
	if err != nil {
		return r, err
	}
	return readResponse(resp)
}

// unsent reports whether a request failed before it reached a server.
func unsent(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

func upTo(rnd *rand.Rand, d time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(d))) }
