package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// How often a page polls, unless it is in the queue.
const (
	refreshSeconds       = 2
	pausedRefreshSeconds = 10 // for a buyer who has not joined
	closedRefreshSeconds = 60 // the whole queue sees this page
)

// A view is all that the browser learns. Times are in seconds.
type view struct {
	Stage     string  `json:"stage"`
	Notice    string  `json:"notice,omitempty"` // why the request failed
	Lost      notice  `json:"lost,omitempty"`   // why the buyer's last place or cart ended
	Reason    string  `json:"reason,omitempty"` // why the operator closed the sale
	Paused    bool    `json:"paused,omitempty"`
	Position  int     `json:"position,omitempty"`
	Estimate  float64 `json:"estimate,omitempty"`
	Timer     float64 `json:"timer,omitempty"` // until the opening, the end of the visit or the end of the cart
	PollAfter float64 `json:"pollAfter,omitempty"`
	Seats     []int   `json:"seats,omitempty"`
	Cart      string  `json:"cart,omitempty"` // its version, which the page sends back
	Map       string  `json:"map,omitempty"`
	Free      int     `json:"free"`

	Taken map[int]string `json:"taken,omitempty"` // the seats that the request was refused, with letters that are newer than Map's

	Standing     int `json:"standing,omitempty"` // tickets that the buyer has bought
	StandingLeft int `json:"standingLeft,omitempty"`
}

// Explanations of the endings that a buyer did not ask for.
var (
	lostPlace = map[reservation.Cause]notice{
		reservation.CauseIdle:    "You lost your place because this page was closed or offline for too long.",
		reservation.CauseMissed:  "You lost your place because this page did not respond when it was your turn.",
		reservation.CauseExpired: "Your time to choose seats ran out.",
		reservation.CauseRemoved: "The organizer removed you from the sale.",
	}
	lostCart = map[reservation.Cause]notice{reservation.CauseExpired: errExpired, reservation.CauseRemoved: errCartRemoved}
)

// viewAfter returns the buyer's view with the notice of an action. Any other outcome fails the request.
func (s *sale) viewAfter(ctx context.Context, r request, outcome error) (view, error) {
	message, isNotice := errors.AsType[notice](outcome)
	if outcome != nil && !isNotice {
		return view{}, outcome
	}
	v, err := s.view(ctx, r)
	if err != nil || v.Stage == "bought" { // a notice about the queue or a cart no longer applies
		return v, err
	}
	v.Notice = string(message)
	taken, _ := errors.AsType[takenSeats](outcome)
	v.Taken = map[int]string{}
	for seat, letter := range taken {
		v.Taken[seat] = string(letter)
	}
	return v, nil
}

// view works out where the buyer is. Waiting buyers reach neither the database nor a cart, unless a cart has outlasted their last visit.
func (s *sale) view(ctx context.Context, r request) (view, error) {
	stock := s.stock.Load()
	door, doorErr := s.admission(ctx, r.buyer)
	if ignore(doorErr, reservation.ErrClosed) != nil {
		return view{}, doorErr
	}
	if door.State == reservation.Waiting && !stock.soldOut && !r.expectsCart {
		return waitingView(door.Status, stock), nil
	}

	stored, err := s.store.orderOf(ctx, r.buyer)
	if err != nil {
		return view{}, err
	}
	if !stored.isEmpty() { // a web server may have died before it ended the reservations
		return s.finish(ctx, r.buyer, stored), nil
	}
	cart, cartErr := s.reservations.Get(ctx, r.buyer.cart())
	if ignore(cartErr, reservation.ErrNotFound) != nil {
		return view{}, cartErr
	}

	var v view
	switch {
	case stock.soldOut:
		v = view{Stage: "sold-out"}
	case cartErr == nil:
		v = shoppingView("cart", cart.Remaining(), stock)
		v.Seats = s.seatsOf(cart.Keys())
		v.Cart = s.versionOf(cart)
	case doorErr != nil:
		v = closedView(responseOf(doorErr).Reason)
	case door.State == reservation.Waiting:
		v = waitingView(door.Status, stock)
	case door.State != reservation.Held:
		v, err = s.outsideView(ctx, door.Ended)
	case stock.free == 0 && stock.standing == 0:
		v = shoppingView("all-in-carts", door.left, stock)
	default:
		v = shoppingView("seats", door.left, stock)
	}
	if r.expectsCart { // Ticketing remembers an ending long after the buyer has been told
		v.Lost = notice(strings.TrimSpace(string(lostCart[responseOf(cartErr).Ended] + " " + v.Lost)))
	}
	return v, err
}

func shoppingView(stage string, left time.Duration, stock *stock) view {
	return view{Stage: stage, Timer: left.Seconds(), Map: stock.seats, Free: stock.free, StandingLeft: stock.standing, PollAfter: refreshSeconds}
}

func waitingView(door reservation.Status, stock *stock) view {
	poll := jittered(door.PollAfter.Seconds())
	if door.Blocked == "not_open" { // the next poll may come after the opening; the server allows for that
		opensIn := max(0, time.Until(door.OpenAt).Seconds())
		return view{Stage: "countdown", Timer: opensIn, PollAfter: poll}
	}
	if door.Ahead >= 0 { // buyers near the front poll sooner, so that they see the queue move
		poll = min(poll, refreshSeconds+float64(door.Ahead)/100)
	}
	return view{
		Stage: "queue", Paused: door.Blocked == "paused", Position: door.Ahead + door.AwayAhead + 1, Estimate: door.ETA.Seconds(),
		PollAfter: poll, Free: stock.free, StandingLeft: stock.standing,
	}
}

// jittered shortens a pause by up to a fifth, so that buyers who came together drift apart. It never
// lengthens one, because the server's hint is an upper bound.
func jittered(seconds float64) float64 { return seconds * (1 - rand.Float64()/5) }

// outsideView is for a buyer who has not joined the queue, or whose place has ended. It explains how the place ended.
func (s *sale) outsideView(ctx context.Context, place reservation.Cause) (view, error) {
	room, err := s.reservations.Semaphore(ctx, s.name)
	if err != nil {
		return view{}, err
	}
	v := view{Stage: "welcome"}
	switch room.State {
	case reservation.SemaphoreClosed:
		v = closedView(room.Reason)
	case reservation.SemaphorePaused:
		v.Paused = true
		v.PollAfter = jittered(pausedRefreshSeconds)
	}
	v.Lost = lostPlace[place]
	return v, nil
}

func closedView(reason string) view {
	poll := jittered(closedRefreshSeconds)
	if reason == soldOutReason { // another web server has seen the last sale first
		return view{Stage: "sold-out", PollAfter: poll}
	}
	return view{Stage: "closed", Reason: reason, PollAfter: poll}
}
