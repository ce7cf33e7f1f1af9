package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const maxCartSeats = 4

// A sale keeps no state about buyers. Each has up to two reservations, which any web server finds by ID: one at the door, a
// semaphore that is the waiting room, and a cart, which holds one key per seat. Only the database knows what is sold.
type sale struct {
	config
	reservations *reservation.Client
	store        *store
	stock        atomic.Pointer[stock]
}

type buyer string

func (b buyer) door() string { return "door-" + string(b) }
func (b buyer) cart() string { return "cart-" + string(b) }

// A notice is an expected failure, worded for the buyer.
type notice string

func (n notice) Error() string { return string(n) }

const (
	errSelection   notice = "Choose one to four seats."
	errNotAdmitted notice = "Please wait in the queue before you choose seats."
	errTaken       notice = "Someone else was faster. Please choose other seats."
	errOtherCart   notice = "Your cart holds different seats. Please check it."
	errExpired     notice = "Your cart expired, and you were not charged."
)

// join puts the buyer in the queue. A second call keeps the position.
func (s *sale) join(ctx context.Context, b buyer, _ []int) error {
	if s.capacity == 0 {
		return nil
	}
	_, err := s.reservations.Create(ctx, b.door(), reservation.Request{Semaphore: s.name, Lease: 2 * s.cartTime, Claim: s.claimTime})
	return ignore(err, reservation.ErrClosed)
}

// admission polls the door, which keeps the buyer's position and claims a permit that is on offer.
func (s *sale) admission(ctx context.Context, b buyer) (reservation.Status, error) {
	if s.capacity == 0 {
		return reservation.Status{State: reservation.Held}, nil
	}
	door := s.reservations.Ref(b.door(), "")
	err := door.Poll(ctx)
	return door.Status(), ignore(err, reservation.ErrNotFound)
}

// reserve puts all of the seats in the buyer's cart, or none.
func (s *sale) reserve(ctx context.Context, b buyer, seats []int) error {
	if len(seats) == 0 || len(seats) > maxCartSeats || slices.Min(seats) < 0 || slices.Max(seats) >= s.seats {
		return errSelection
	}
	if door, err := s.admission(ctx, b); err != nil {
		return ignore(err, reservation.ErrClosed)
	} else if door.State != reservation.Held {
		return errNotAdmitted
	}
	cart, err := s.reservations.Create(ctx, b.cart(), reservation.Request{Keys: s.keysOf(seats), Lease: s.cartTime})
	switch {
	case errors.Is(err, reservation.ErrUnavailable):
		return errTaken
	case errors.Is(err, reservation.ErrConflict):
		return errOtherCart
	case err != nil:
		return err
	}
	// A free key may be a sold seat. Passing the fence here also locks out every earlier cart with these seats.
	return dropIfUseless(ctx, cart, s.store.claim(ctx, cart, seats))
}

// pay records the sale. Authorize a real payment before sell, and capture it afterwards.
func (s *sale) pay(ctx context.Context, b buyer, seats []int) error {
	cart, err := s.reservations.Get(ctx, b.cart())
	switch {
	case errors.Is(err, reservation.ErrNotFound):
		return errExpired
	case err != nil:
		return err
	case !slices.Equal(seats, s.seatsOf(cart.Keys())):
		return errOtherCart
	}
	// The cart may expire right here. The fence rejects the sale if another cart has claimed a seat since.
	return dropIfUseless(ctx, cart, s.store.sell(ctx, cart, seats, b))
}

// dropIfUseless releases a cart if err shows that it can never be paid.
func dropIfUseless(ctx context.Context, cart *reservation.Reservation, err error) error {
	if errors.Is(err, fence.ErrStale) {
		err = errExpired
	}
	if errors.Is(err, errExpired) || errors.Is(err, errTaken) {
		return errors.Join(err, cart.End(ctx))
	}
	return err
}

// cancel empties the cart.
func (s *sale) cancel(ctx context.Context, b buyer, _ []int) error {
	cart, err := s.reservations.Get(ctx, b.cart()) // for the serial: a delayed request must not end the next cart
	if err != nil {
		return ignore(err, reservation.ErrNotFound)
	}
	return cart.End(ctx)
}

// A view is all that the browser learns. Times are in seconds.
type view struct {
	Stage     string  `json:"stage"`
	Notice    string  `json:"notice,omitempty"`
	Position  int     `json:"position,omitempty"`
	Estimate  float64 `json:"estimate,omitempty"`
	Timer     float64 `json:"timer,omitempty"`
	PollAfter float64 `json:"pollAfter,omitempty"`
	Seats     []int   `json:"seats,omitempty"`
	Map       string  `json:"map,omitempty"`
	Free      int     `json:"free"`
}

// view works out where the buyer is. Waiting buyers never reach the database.
func (s *sale) view(ctx context.Context, b buyer) (view, error) {
	const refreshSeconds = 2
	stock := s.stock.Load()
	door, doorErr := s.admission(ctx, b)
	switch {
	case ignore(doorErr, reservation.ErrClosed) != nil:
		return view{}, doorErr
	case door.Blocked == "not_open":
		opensIn := max(0, time.Until(door.OpenAt).Seconds())
		return view{Stage: "countdown", Timer: opensIn, PollAfter: min(door.PollAfter.Seconds(), opensIn+1)}, nil
	case door.State == reservation.Waiting:
		// The hint is an upper bound. Buyers near the front poll sooner, so that they see the queue move.
		poll := min(door.PollAfter.Seconds(), refreshSeconds+float64(door.Ahead)/100)
		return view{Stage: "queue", Position: door.Ahead + 1, Estimate: door.ETA.Seconds(), PollAfter: poll, Free: stock.free}, nil
	}

	switch tickets, err := s.store.ticketsOf(ctx, b); {
	case err != nil:
		return view{}, err
	case len(tickets) > 0: // releasing here, not in pay, also covers a web server that died after the commit
		return view{Stage: "bought", Seats: tickets}, s.leave(ctx, b)
	case stock.soldOut:
		return view{Stage: "sold-out"}, nil
	}

	switch cart, err := s.reservations.Get(ctx, b.cart()); {
	case err == nil:
		return view{Stage: "cart", Seats: s.seatsOf(cart.Keys()), Timer: cart.Remaining().Seconds(), PollAfter: refreshSeconds}, nil
	case !errors.Is(err, reservation.ErrNotFound):
		return view{}, err
	case doorErr != nil:
		return view{Stage: "closed", PollAfter: 5 * refreshSeconds}, nil
	case door.State != reservation.Held:
		return view{Stage: "welcome"}, nil
	case stock.free == 0:
		return view{Stage: "all-in-carts", PollAfter: refreshSeconds}, nil
	}
	return view{Stage: "seats", Map: stock.seats, Free: stock.free, PollAfter: refreshSeconds}, nil
}

// leave releases the keys of a recorded sale, and admits the next buyer.
func (s *sale) leave(ctx context.Context, b buyer) error {
	if err := s.reservations.Ref(b.cart(), "").End(ctx); err != nil || s.capacity == 0 {
		return err
	}
	return s.reservations.Ref(b.door(), "").End(ctx)
}

func ignore(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
