package main

import (
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestAWindowChangesOnlyTheCartThatItShows(t *testing.T) {
	t.Parallel()
	url, _ := deploy(t).webServer("-capacity 0 -cart 15m -standing 5")
	current := newVisitor(t, url)
	withoutCart := current.anotherWindow()
	current.expect("cart", "", "reserve", 1, 2)
	withoutCart.anotherWindow().expect("cart", errOtherCart, "reserve", 3)
	withoutCart.expect("cart", "", "reserve", 1, 2) // a repeat after a lost response

	outdated := current.anotherWindow()
	current.expect("cart", "", "reserve", 2, 3)
	outdated.anotherWindow().expect("cart", errOtherCart, "reserve", 4)
	outdated.anotherWindow().expect("cart", errOtherCart, "pay", 1, 2)
	outdated.anotherWindow().expect("cart", errHasCart, "stand", 1)
	outdated.expect("cart", errCartKept, "cancel")

	repeat := current.anotherWindow()
	current.expect("seats", "", "cancel")
	repeat.anotherWindow().expect("seats", "", "cancel")
	repeat.anotherWindow().expect("seats", errCartEmptied, "pay", 2, 3)
	newVisitor(t, url).expect("seats", errCartGone, "pay", 2, 3)
	current.expect("cart", "", "reserve", 2, 3)
	repeat.expect("cart", errCartKept, "cancel")
	current.expect("bought", "", "pay", 2, 3)
}

func TestAnEmptiedCartShowsItsSeatsAsFree(t *testing.T) {
	t.Parallel()
	url, _ := deploy(t).webServer("-capacity 0 -seats 2 -cart 15m")
	v := newVisitor(t, url)
	v.expect("cart", "", "reserve", 0, 1)
	newVisitor(t, url).await("all-in-carts", "view")
	if got := v.do("cancel"); got.Stage != "seats" || got.Map != "ff" {
		t.Errorf("got %+v, want two free seats", got)
	}
}

func TestACartStaysVisibleInTheQueue(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 0 -cart 15m")
	v := newVisitor(t, url)
	v.await("seats", "join")
	v.expect("cart", "", "reserve", 0)
	must(t, d.reservations.Ref(buyerOf(d.name, v.Cookie).door(), "").End(t.Context()))
	newVisitor(t, url).await("seats", "join")

	if got := v.do("join"); got.Stage != "cart" || !slices.Equal(got.Seats, []int{0}) {
		t.Errorf("after another join, the buyer sees %+v", got)
	}
	v.expect("queue", "", "cancel")
}

func TestAnExpiredCartIsExplainedOnceAfterASellout(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -seats 1")
	slow, rival := newVisitor(t, url), newVisitor(t, url)
	short := reservation.Request{Keys: d.keysOf([]int{0}), Lease: time.Second}
	cart, err := d.reservations.Create(t.Context(), buyerOf(d.name, slow.Cookie).cart(), short)
	must(t, err)
	slow.Cart = d.versionOf(cart)
	rival.await("cart", "reserve", 0)
	rival.expect("bought", "", "pay", 0)
	newVisitor(t, url).await("sold-out", "view")

	for _, want := range []notice{errExpired, ""} {
		if got := slow.do("view"); got.Stage != "sold-out" || got.Lost != string(want) {
			t.Errorf("got %+v, want the loss %q", got, want)
		}
	}
}
