package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	rowSeats    = 10              // as shop.js draws them, with an aisle in the middle
	maxSoldAge  = 5 * time.Second // Pick allows 10 s
	pickRetries = 2               // after a pick that got a sold seat
)

const (
	errNoneFree     notice = "No seat is free right now."
	errNoneTogether notice = "Not that many seats are free side by side. Ask for fewer, or choose them on the map."
)

// bestFirst returns the stretches of adjacent seats: from the stage to the back, and each from the aisle outward.
func bestFirst(keys []string) (stretches [][]string) {
	for row := range slices.Chunk(keys, rowSeats) {
		aisle := min(rowSeats/2, len(row))
		left := slices.Clone(row[:aisle])
		slices.Reverse(left)
		stretches = append(stretches, left, row[aisle:])
	}
	return stretches
}

// pickBest creates a cart with the best adjacent seats; the request's only number is their quantity. It never replaces a cart.
func (s *sale) pickBest(ctx context.Context, r request) error {
	if len(r.numbers) != 1 || r.numbers[0] < 1 || r.numbers[0] > maxCartSeats {
		return errSelection
	}
	if err := s.checkAdmitted(ctx, r.buyer); err != nil {
		return err
	}
	for retries := 0; ; retries++ {
		err := s.pickOnce(ctx, r.buyer, r.numbers[0])
		if !errors.Is(err, errTaken) || retries == pickRetries {
			return err
		}
		if err := s.refreshStock(ctx); err != nil {
			return err
		}
	}
}

// pickOnce returns errTaken if the seats turn out to be sold. That happens if a sold cart has expired or was removed since
// the stock was read.
func (s *sale) pickOnce(ctx context.Context, b buyer, count int) error {
	cart, err := s.seatMap.Pick(ctx, b.cart(), reservation.PickRequest{Count: count, Rows: s.stretches, Sold: s.soldKeys, Lease: s.cartTime})
	switch {
	case errors.Is(err, reservation.ErrUnavailable) && count == 1:
		return errNoneFree
	case errors.Is(err, reservation.ErrUnavailable):
		return errNoneTogether
	case err != nil:
		return s.cartNotice(err)
	}
	return s.dropIfUseless(ctx, cart, s.store.claim(ctx, cart, s.seatsOf(cart.Keys())))
}

// soldKeys takes the sold seats from the stock, so that a crowd of picks does not read them all again and again.
func (s *sale) soldKeys(ctx context.Context) ([]string, error) {
	if time.Since(s.stock.Load().readAt) > maxSoldAge {
		if err := s.refreshStock(ctx); err != nil {
			return nil, err
		}
	}
	return s.stock.Load().soldKeys, nil
}
