package main

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestOneCommand(t *testing.T) {
	t.Parallel()
	url, shop := startShop(t, strings.Fields("-crowd 1 -seats 1 -open-in 0"))
	newVisitor(t, url).await("sold-out", "join")

	printed := regexp.MustCompile(`Dashboard: (\S+)\n.*admin token.*: (\S+)\n`).FindStringSubmatch(shop.log())
	if printed == nil {
		t.Fatalf("no dashboard address and admin token in %q", shop.log())
	}
	operator, err := reservation.NewAdmin(printed[1], reservation.Options{Token: printed[2]})
	must(t, err)
	defer operator.Close()
	must(t, operator.CloseSemaphore(t.Context(), "concert", "sold out"))
	must(t, shop.stop())
}

func TestRulesOfTheSale(t *testing.T) {
	t.Parallel()
	url, _ := deploy(t).webServer("-seats 5 -capacity 2 -open-in 0")
	a, b, c := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	a.expect("welcome", errNotAdmitted, "reserve", 0)
	a.await("seats", "join")
	b.await("seats", "join")
	c.expect("queue", "", "join")
	c.expect("queue", errNotAdmitted, "reserve", 0)
	a.expect("seats", errSelection, "reserve")
	a.expect("seats", errSelection, "reserve", 0, 1, 2, 3, 4)
	a.expect("seats", errUnknownSeat, "reserve", -1)
	a.expect("seats", errUnknownSeat, "reserve", 0, 5)
	a.expect("cart", "", "reserve", 1, 0, 1)
	a.expect("cart", errOtherCart, "pay", 0, 2)
	b.expect("seats", errTaken, "reserve", 1, 2)
	a.expect("bought", "", "pay", 0, 1)
	a.expect("bought", "", "pay", 0, 1)
	b.expect("seats", errTaken, "reserve", 1, 2)
	b.expect("cart", "", "reserve", 2, 3, 4)
	c.await("all-in-carts", "view")
	b.do("cancel")
	c.await("seats", "view")

	last := newVisitor(t, url)
	newVisitor(t, url).expect("queue", "", "join")
	last.expect("queue", "", "join")
	c.expect("cart", "", "reserve", 2, 3, 4)
	c.expect("bought", "", "pay", 2, 3, 4)
	last.await("sold-out", "view")
	b.await("sold-out", "view")
	a.expect("bought", "", "view")
}

func TestACartChangesInPlace(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -cart 15m")
	a, rival, done := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	done.expect("cart", "", "reserve", 9)
	done.expect("bought", "", "pay", 9)
	rival.expect("cart", "", "reserve", 8)
	a.expect("cart", "", "reserve", 1, 2)
	owner := buyerOf(d.name, a.Cookie)
	first, err := d.reservations.Get(t.Context(), owner.cart())
	must(t, err)

	for _, step := range []struct {
		ask, want []int
		notice    notice
	}{
		{[]int{2, 3}, []int{2, 3}, ""},
		{[]int{2, 8}, []int{2, 3}, errTaken}, // in a cart
		{[]int{2, 9}, []int{2, 3}, errTaken}, // sold
		{[]int{1, 2}, []int{1, 2}, ""},       // the body of the original PUT
	} {
		got := a.do("reserve", step.ask...)
		if !slices.Equal(got.Seats, step.want) || got.Notice != string(step.notice) {
			t.Fatalf("reserve %v: got seats %v and notice %q, want %v and %q", step.ask, got.Seats, got.Notice, step.want, step.notice)
		}
	}
	last, err := d.reservations.Get(t.Context(), owner.cart())
	must(t, err)
	if last.Serial() != first.Serial() {
		t.Error("the cart was replaced")
	}

	// A payment that read the cart before its change fails, and must not end it.
	err = d.dropIfUseless(t.Context(), first, d.store.sell(t.Context(), first, []int{1, 2}, owner))
	if !errors.Is(err, errOtherCart) {
		t.Fatalf("got %v, want %v", err, errOtherCart)
	}
	rival.expect("cart", "", "reserve", 3, 8)
	a.expect("bought", "", "pay", 1, 2)
}

func TestABuyerLearnsWhyAPlaceEnded(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 0")
	for cause, request := range map[reservation.Cause]reservation.Request{
		reservation.CauseExpired: {Semaphore: d.name, Lease: time.Second},
		reservation.CauseIdle:    {Semaphore: d.name, Idle: time.Second},
	} {
		if cause == reservation.CauseIdle {
			must(t, d.operator.PauseSemaphore(t.Context(), d.name))
		} else {
			must(t, d.operator.ResumeSemaphore(t.Context(), d.name))
		}
		v := newVisitor(t, url)
		id := buyerOf(d.name, v.Cookie).door()
		_, err := d.reservations.Create(t.Context(), id, request)
		must(t, err)
		eventually(t, "the ending", func() bool {
			_, err := d.reservations.Get(t.Context(), id)
			return errors.Is(err, reservation.ErrNotFound)
		})
		if got := v.do("view"); got.Stage != "welcome" || got.Lost != string(lostPlace[cause]) {
			t.Errorf("%s: got %+v", cause, got)
		}
	}
}

// The test plays a web server that freezes between reading the cart and recording the sale.
func TestFenceStopsAFrozenWebServer(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0")
	a, b := newVisitor(t, url), newVisitor(t, url)
	a.expect("cart", "", "reserve", 7, 8)
	first := buyerOf(d.name, a.Cookie)
	cart, err := d.reservations.Get(t.Context(), first.cart())
	must(t, err)
	a.do("cancel")
	b.expect("cart", "", "reserve", 8)
	if err := d.store.sell(t.Context(), cart, []int{7, 8}, first); !errors.Is(err, fence.ErrStale) {
		t.Fatalf("got %v, want %v", err, fence.ErrStale)
	}
	b.expect("bought", "", "pay", 8)
}
