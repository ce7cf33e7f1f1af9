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

// coalescedBuyers share one Go client, which sends their calls in batches.
const coalescedBuyers = 8

// startCoalesced starts the buyers of a coalescing client. Most queue at the semaphore, and the others for a seat.
func (s *sale) startCoalesced(ctx context.Context, seed uint64) {
	client, err := reservation.New(strings.Join(s.urls(), ","), reservation.Options{Token: s.token, Transport: s.tap, Coalesce: true})
	if err != nil {
		s.rec.Stray(err.Error())
		return
	}
	context.AfterFunc(ctx, client.Close)
	for i := range uint64(coalescedBuyers) {
		rnd := rand.New(rand.NewPCG(^seed, i+1))
		s.running.Go(func() { // stop ends it
			for n := 0; !s.closing.Load(); n++ {
				s.purchaseThrough(ctx, client, fmt.Sprintf("%s-batch-%d-%d", s.door, i, n), rnd)
			}
			if ctx.Err() != nil {
				s.unserved.Add(1)
			}
		})
	}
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
		if err := r.Poll(ctx); errors.Is(err, reservation.ErrNotFound) {
			return
		}
	}
	time.Sleep(upTo(rnd, longestStay))
	_ = r.Renew(ctx, 0)
	_ = r.End(ctx)
}
