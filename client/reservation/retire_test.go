package reservation_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestRetireKeepsACartForThirtySeconds(t *testing.T) {
	for _, lease := range []time.Duration{2 * time.Second, cartLease} {
		for _, byID := range []bool{false, true} {
			inVenue(t, 1, 1, func(t *testing.T, v *venue) {
				cart := v.create("cart", reservation.Request{Keys: v.seats, Lease: lease})
				if byID {
					cart = v.tickets.Ref("cart", "")
				}
				cart.Retire()
				time.Sleep(29 * time.Second)
				heldBefore := v.server.Held(v.seats[0])
				time.Sleep(2 * time.Second)
				heldAfter := v.server.Held(v.seats[0])
				if !heldBefore || heldAfter || cart.Status().State != reservation.Ended {
					t.Errorf("lease %v, by ID %t: held after 29 s: %t; after 31 s: %t", lease, byID, heldBefore, heldAfter)
				}
			})
		}
	}
}

func TestHoldKeepsARetiredCart(t *testing.T) {
	for _, lease := range []time.Duration{2 * time.Second, cartLease} {
		inVenue(t, 1, 1, func(t *testing.T, v *venue) {
			cart := v.create("cart", reservation.Request{Keys: v.seats, Lease: lease})
			err := cart.Hold(t.Context(), func(context.Context, *reservation.Reservation) error {
				cart.Retire()
				return nil
			})
			time.Sleep(29 * time.Second)
			heldBefore := v.server.Held(v.seats[0])
			time.Sleep(2 * time.Second)
			if heldAfter := v.server.Held(v.seats[0]); err != nil || !heldBefore || heldAfter {
				t.Errorf("lease %v: %v; held after 29 s: %t; after 31 s: %t", lease, err, heldBefore, heldAfter)
			}
		})
	}
}

func TestRetireSparesALaterCartWithTheID(t *testing.T) {
	inVenue(t, 1, 1, func(t *testing.T, v *venue) {
		v.tickets.Ref("cart", "").Retire()
		v.expect("cart", 1, 0).Retire()
		v.server.ExpireReservation("cart")
		v.expect("cart", 1, 0)
		time.Sleep(time.Minute)
		if !v.server.Held(v.seats[0]) {
			t.Error("the later cart was released")
		}
	})
}

func TestCloseLeavesARetiredCartToExpire(t *testing.T) {
	inVenue(t, 1, 1, func(t *testing.T, v *venue) {
		start := time.Now()
		v.expect("cart", 1, 0).Retire()
		v.tickets.Close()
		if took := time.Since(start); took > 0 {
			t.Errorf("Retire and Close took %v", took)
		}
		time.Sleep(time.Minute)
		if !v.server.Held(v.seats[0]) {
			t.Error("a closed client has released the cart")
		}
	})
}

// An outage is a transport that counts its requests, and fails them.
type outage struct{ requests chan struct{} }

func (o outage) RoundTrip(*http.Request) (*http.Response, error) {
	o.requests <- struct{}{}
	return nil, errors.New("no route")
}

func TestRetireDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := outage{make(chan struct{}, 1000)} // more than all retries
		tickets, err := reservation.New("127.0.0.1:1", reservation.Options{Transport: down})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		tickets.Ref("cart", "7").Retire()
		tickets.Close()
		if took := time.Since(start); took != time.Second {
			t.Errorf("Retire and Close took %v", took)
		}
		time.Sleep(time.Second)
		sent := len(down.requests)
		time.Sleep(time.Minute)
		if sent == 0 || len(down.requests) != sent {
			t.Errorf("%d requests until Close, and %d in all", sent, len(down.requests))
		}
	})
}
