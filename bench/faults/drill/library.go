package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// The buyers of each kind share one Go client.
const (
	coalescedBuyers = 8 // whose calls are sent in batches
	streamedBuyers  = 6 // on streams
	singleBuyers    = 2 // as single requests
)

// startLibraryBuyers starts the buyers who use the Go client.
func (s *sale) startLibraryBuyers(ctx context.Context, seed uint64) error {
	var relays []string
	for _, n := range s.nodes {
		relay, err := s.tap.relay(ctx, n.HTTP)
		if err != nil {
			return err
		}
		relays = append(relays, relay)
	}
	rnd := rand.New(rand.NewPCG(^seed, 1))
	return errors.Join(
		s.startClient(ctx, "batch", coalescedBuyers, s.urls(), reservation.Options{Transport: s.tap, Coalesce: true}, rnd),
		s.startClient(ctx, "stream", streamedBuyers, relays, reservation.Options{}, rnd),
		s.startClient(ctx, "single", singleBuyers, s.urls(), reservation.Options{Transport: s.tap}, rnd),
	)
}

// startClient starts the buyers of one client. Most queue at the semaphore, and the others for a seat.
func (s *sale) startClient(ctx context.Context, kind string, buyers int, urls []string, o reservation.Options, seeds *rand.Rand) error {
	o.Token = s.token
	client, err := reservation.New(strings.Join(urls, ","), o)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, client.Close)
	for i := range buyers {
		rnd := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		s.running.Go(func() { // stop ends it
			for n := 0; !s.closing.Load(); n++ {
				s.purchaseThrough(ctx, client, fmt.Sprintf("%s-%s-%d-%d", s.door, kind, i, n), rnd)
			}
			if ctx.Err() != nil {
				s.unserved.Add(1)
			}
		})
	}
	return nil
}

// purchaseThrough queues, holds and releases. It ignores most errors, because the tap records them for the checker.
func (s *sale) purchaseThrough(ctx context.Context, client *reservation.Client, id string, rnd *rand.Rand) {
	request := reservation.Request{Semaphore: s.door, Queue: new(true), Lease: patientTerms, Idle: patientTerms, Claim: patientTerms}
	if rnd.IntN(4) == 0 {
		request.Semaphore, request.Keys = "", []string{s.seat(rnd.IntN(saleSeats))}
	}
	r, err := client.Create(ctx, id, request)
	for err != nil && ctx.Err() == nil { // giving up could leave a waiter that blocks the queue
		time.Sleep(longestStay)
		r, err = client.Create(ctx, id, request)
	}
	if err != nil {
		return
	}
	for ctx.Err() == nil && r.Status().State != reservation.Held {
		time.Sleep(upTo(rnd, longestStay))
		if err := pollOrWait(ctx, r, rnd); errors.Is(err, reservation.ErrNotFound) {
			return
		}
	}
	time.Sleep(upTo(rnd, longestStay))
	_ = r.Renew(ctx, 0)
	_ = r.End(ctx)
}

// pollOrWait mostly polls, and sometimes makes a long poll that it soon cancels.
func pollOrWait(ctx context.Context, r *reservation.Reservation, rnd *rand.Rand) error {
	if rnd.IntN(4) > 0 {
		return r.Poll(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(upTo(rnd, longestStay), cancel).Stop()
	return r.Wait(ctx, nil)
}
