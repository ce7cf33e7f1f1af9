package main

import (
	"context"
	"log/slog"
	"slices"
	"time"
)

const errOtherOrder notice = "You have already bought the tickets below. This request bought nothing, and you were not charged for it."

const leaveTimeout = 500 * time.Millisecond // how long the confirmation of an order waits for Ticketing

// An order is what a buyer has bought, or asks to buy. Each buyer has one, so the buyer is its ID.
type order struct {
	seats    []int // sorted
	standing int
}

func (o order) isEmpty() bool { return len(o.seats) == 0 && o.standing == 0 }

func (o order) hasSeats(list []int) bool {
	return len(list) > 0 && slices.Equal(o.seats, seatSet(list))
}

func (o order) hasStanding(list []int) bool {
	return o.standing > 0 && slices.Equal(list, []int{o.standing})
}

// checkOut runs an action that records an order, unless the buyer has one. A resent request thus
// returns the first result, and needs neither its cart nor Ticketing. isSame reports whether a stored
// order is the one that a request asks for.
//
// With a payment provider, record a pending order, and store the payment's ID before the buyer
// sees its page. Never call the provider in a transaction or under a permit. See docs/SELLING.md.
func (s *sale) checkOut(record action, isSame func(order, []int) bool) responder {
	place := func(ctx context.Context, r request) (view, error) {
		outcome := record(ctx, r)
		stored, err := s.store.orderOf(ctx, r.buyer) // also after a failure, which a double click can cause
		if err != nil {
			return view{}, err
		}
		if stored.isEmpty() {
			return s.viewAfter(ctx, r, outcome)
		}
		return s.finish(ctx, r.buyer, stored), nil
	}
	return func(ctx context.Context, r request) (view, error) {
		v, err := s.ticketsFirst(place)(ctx, r)
		if v.Stage == "bought" && !isSame(order{v.Seats, v.Standing}, r.numbers) {
			v.Notice = string(errOtherOrder)
		}
		return v, err
	}
}

// ticketsFirst shows a buyer who has an order that order, whatever the request asks for, and even if Ticketing is down.
func (s *sale) ticketsFirst(respond responder) responder {
	return func(ctx context.Context, r request) (view, error) {
		stored, err := s.store.orderOf(ctx, r.buyer)
		if err != nil {
			return view{}, err
		}
		if stored.isEmpty() {
			return respond(ctx, r)
		}
		return s.finish(ctx, r.buyer, stored), nil
	}
}

// finish ends the reservations of a buyer whose order has committed, and confirms the order. If they
// cannot be ended, they expire. After leaveTimeout that goes on in the background, because the next buyer needs the permit.
func (s *sale) finish(ctx context.Context, b buyer, o order) view {
	left := make(chan struct{})
	go func() { // ends when the client stops retrying, at the latest
		defer close(left)
		if err := s.leave(context.WithoutCancel(ctx), b); err != nil {
			slog.Warn("cannot end the reservations of a stored order", "error", err)
		}
	}()
	select {
	case <-left:
	case <-time.After(leaveTimeout):
	}
	return view{Stage: "bought", Seats: o.seats, Standing: o.standing}
}

func (s *store) orderOf(ctx context.Context, b buyer) (order, error) {
	standing, err := s.standingOf(ctx, s.db, b)
	if err != nil {
		return order{}, err
	}
	seats, err := s.ticketsOf(ctx, b)
	return order{seats, standing}, err
}
