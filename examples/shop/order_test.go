package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestRepeatedAndWrongOrders(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -seats 5 -standing 9")
	seated, standing, late := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	seated.expect("cart", "", "reserve", 1, 2)
	standing.expect("seats", errQuantity, "stand", 2, 2)

	var clicks sync.WaitGroup
	for range 4 {
		for action, v := range map[string]visitor{"pay": seated, "stand": standing} {
			tab := v.anotherWindow()
			clicks.Go(func() {
				got := tab.do(action, map[string][]int{"pay": {2, 1}, "stand": {3}}[action]...)
				if got.Stage != "bought" || got.Notice != "" {
					t.Errorf("a repeated %s: got %+v", action, got)
				}
			})
		}
	}
	clicks.Wait()

	seated.expect("bought", errOtherOrder, "pay", 3)
	seated.expect("bought", errOtherOrder, "stand", 1)
	standing.expect("bought", errOtherOrder, "stand", 2)
	standing.expect("bought", errOtherOrder, "pay", 3)
	sold, err := d.store.sold(t.Context())
	must(t, err)
	left, err := queryNumber(t.Context(), d.store.db, selectStanding, d.name)
	must(t, err)
	if !slices.Equal(sold, []int{1, 2}) || left != 6 {
		t.Errorf("seats %v are sold and %d standing tickets left, want [1 2] and 6", sold, left)
	}

	late.expect("seats", errTaken, "reserve", 2, 3)
	_, err = d.reservations.Get(t.Context(), buyerOf(d.name, late.Cookie).cart())
	if !errors.Is(err, reservation.ErrNotFound) || responseOf(err).Ended != "" {
		t.Errorf("a sold seat has been in a cart: %v", err)
	}

	for _, body := range []string{"[null]", "[1.5]", `["1"]`, "3"} {
		response, err := http.Post(url+"/api/reserve", "application/json", strings.NewReader(body))
		must(t, err)
		must(t, response.Body.Close())
		if response.StatusCode != http.StatusBadRequest {
			t.Errorf("%s: got %s, want 400", body, response.Status)
		}
	}
}

// The first web server dies after the commit, and Ticketing is down when the request comes again.
func TestAResentOrderNeedsNoTicketing(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	web := httptest.NewUnstartedServer(d.routes())
	defer web.Close()
	v := newVisitor(t, "")
	owner := buyerOf(d.name, v.Cookie)
	cart, err := d.reservations.Create(t.Context(), owner.cart(), reservation.Request{Keys: d.keysOf([]int{7}), Lease: patience})
	must(t, err)
	must(t, d.store.sell(t.Context(), cart, []int{7}, owner))
	d.node.kill()

	d.reservations, err = reservation.New(d.ticketing, reservation.Options{RetryFor: 100 * time.Millisecond})
	must(t, err)
	web.Start()
	v.Servers = []string{web.URL}
	got, err := v.Post(t.Context(), "pay", []int{7})
	if err != nil || got.Stage != "bought" || !slices.Equal(got.Seats, []int{7}) || got.Notice != "" {
		t.Errorf("got %+v and error %v, want seat 7", got, err)
	}
}
