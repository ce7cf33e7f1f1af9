package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func (v visitor) expectBest(want ...int) {
	v.t.Helper()
	if got := v.do("best", len(want)); got.Stage != "cart" || got.Notice != "" || !slices.Equal(got.Seats, want) {
		v.t.Fatalf("got %+v, want the seats %v", got, want)
	}
}

func TestRulesOfBestAvailable(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-seats 12 -capacity 9 -open-in 0 -cart 15m")
	admitted := func() visitor {
		v := newVisitor(t, url)
		v.await("seats", "join")
		return v
	}
	newVisitor(t, url).expect("welcome", errNotAdmitted, "best", 2)
	first := admitted()
	for _, quantity := range [][]int{{}, {0}, {-1}, {5}, {1, 2}} {
		first.expect("seats", errSelection, "best", quantity...)
	}
	first.expectBest(1, 2, 3, 4)
	first.expect("bought", "", "pay", 1, 2, 3, 4)
	undecided := admitted()
	undecided.expectBest(5, 6, 7)

	late := admitted()
	late.expect("seats", errNoneTogether, "best", 3) // 8 to 11 are in two rows
	undecided.expect("seats", "", "cancel")
	late.expectBest(5, 6, 7)
	admitted().expectBest(8, 9)
	admitted().expectBest(10, 11)
	admitted().expectBest(0)
	if got := undecided.do("best", 1); got.Notice != string(errNoneFree) {
		t.Errorf("without a free seat: got %+v", got)
	}

	must(t, d.operator.PauseSemaphore(t.Context(), d.name))
	waiter := newVisitor(t, url)
	waiter.expect("queue", "", "join")
	must(t, d.operator.CloseSemaphore(t.Context(), d.name, "postponed"))
	waiter.expect("closed", "", "best", 1)
}

func TestBestAvailableNeverCrossesTheAisle(t *testing.T) {
	t.Parallel()
	url, _ := deploy(t).webServer("-capacity 0 -seats 6 -cart 15m")
	newVisitor(t, url).expect("cart", "", "reserve", 0, 1, 2, 3)
	newVisitor(t, url).expect("seats", errNoneTogether, "best", 2)
}

func TestBestAvailableInSeveralWindows(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -cart 15m")
	v := newVisitor(t, url)
	outdated := v.anotherWindow()
	var clicks sync.WaitGroup
	for range 6 {
		tab := v.anotherWindow()
		clicks.Go(func() {
			if got := tab.do("best", 2); !slices.Equal(got.Seats, []int{3, 4}) || got.Notice != "" {
				t.Errorf("a repeated click: got %+v", got)
			}
		})
	}
	clicks.Wait()
	v.expectBest(3, 4)
	outdated.anotherWindow().expect("cart", errOtherCart, "best", 3)
	v.expect("cart", "", "reserve", 3, 50)
	outdated.anotherWindow().expect("cart", errOtherCart, "best", 2)
	v.expect("bought", "", "pay", 3, 50)
	outdated.expect("bought", "", "best", 2)
	newVisitor(t, url).expectBest(1, 2)
}

// openInProcess makes the deployment a web server whose stock changes only when a request refreshes it.
func (d *deployment) openInProcess(seats int) {
	d.capacity, d.seats, d.cartTime = 0, seats, maxCartTime
	must(d.t, d.openStock(d.t.Context()))
}

func (d *deployment) cartOf(b buyer) *reservation.Reservation {
	d.t.Helper()
	cart, err := d.reservations.Get(d.t.Context(), b.cart())
	must(d.t, err)
	return cart
}

func TestASoldCartStaysAsItIs(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	d.openInProcess(10)
	owner := request{buyer: "ann", numbers: []int{3, 4}}
	must(t, d.reserve(t.Context(), owner))
	must(t, d.pay(t.Context(), owner))
	sold := d.cartOf(owner.buyer)

	// These requests have looked for an order before the first one committed.
	if err := d.pay(t.Context(), owner); !errors.Is(err, errTaken) {
		t.Fatalf("a second payment: got %v, want %v", err, errTaken)
	}
	must(t, d.cancel(t.Context(), owner))
	must(t, d.leave(t.Context(), owner.buyer))
	if d.cartOf(owner.buyer).Token() != sold.Token() {
		t.Error("the sold cart has changed")
	}
}

func TestAnAbandonedConfirmationStillAdmitsTheNextBuyer(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 0 -cart 15m")
	v := newVisitor(t, url)
	v.await("seats", "join")
	v.expectBest(3, 4)
	owner := buyerOf(d.name, v.Cookie)
	must(t, d.store.sell(t.Context(), d.cartOf(owner), []int{3, 4}, owner))

	abandoned, cancel := context.WithCancel(t.Context())
	cancel()
	d.finish(abandoned, owner, order{seats: []int{3, 4}})
	newVisitor(t, url).await("seats", "join")
}

// The cart was created while the order's transaction ran.
func TestAnUnsoldCartEndsWithAStandingOrder(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -standing 1 -cart 15m")
	v := newVisitor(t, url)
	v.expectBest(3, 4)
	owner := buyerOf(d.name, v.Cookie)
	must(t, d.store.sellStanding(t.Context(), owner, 1))
	v.expect("bought", "", "stand", 1)
	eventually(t, "the end of the cart", func() bool {
		_, err := d.reservations.Get(t.Context(), owner.cart())
		return errors.Is(err, reservation.ErrNotFound)
	})
}

func TestAPickThatGetsSoldSeatsIsRepeated(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	d.openInProcess(10)
	first := request{buyer: "ann", numbers: []int{3, 4}}
	must(t, d.reserve(t.Context(), first))
	must(t, d.pay(t.Context(), first))
	must(t, d.cartOf(first.buyer).End(t.Context()))

	must(t, d.pickBest(t.Context(), request{buyer: "bob", numbers: []int{2}}))
	if got := d.seatsOf(d.cartOf("bob").Keys()); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("after a sale: got the seats %v, want 1 and 2", got)
	}

	// The organizer cancels the first order, and the stock that has it as sold grows too old.
	_, err := d.store.db.Exec(`DELETE FROM tickets; DELETE FROM orders`)
	must(t, err)
	d.stock.Load().readAt = time.Now().Add(-2 * maxSoldAge)
	must(t, d.pickBest(t.Context(), request{buyer: "eve", numbers: []int{2}}))
	if got := d.seatsOf(d.cartOf("eve").Keys()); !slices.Equal(got, first.numbers) {
		t.Errorf("after a cancellation: got the seats %v, want %v", got, first.numbers)
	}
}
