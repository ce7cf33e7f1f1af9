package main

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/fence"
)

func TestOneCommand(t *testing.T) {
	t.Parallel()
	url, shop := startShop(t, strings.Fields("-crowd 1 -seats 1 -open-in 0"))
	newVisitor(t, url).await("sold-out", "join")

	printed := regexp.MustCompile(`Dashboard: (\S+)\n.*admin token.*: (\S+)\n`).FindStringSubmatch(shop.Log())
	if printed == nil {
		t.Fatalf("no dashboard address and admin token in %q", shop.Log())
	}
	operator := sale{config: config{name: "concert", capacity: 1, admin: printed[1], adminToken: printed[2]}}
	must(t, operator.closeDoor(t.Context()))
	must(t, shop.Stop())
}

func TestRulesOfTheSale(t *testing.T) {
	t.Parallel()
	url, _ := deploy(t, 1, filepath.Join(t.TempDir(), "db")).webServer("-seats 5 -capacity 2 -open-in 0")
	a, b, c := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	a.expect("welcome", errNotAdmitted, "reserve", 0)
	a.await("seats", "join")
	b.await("seats", "join")
	c.expect("queue", "", "join")
	c.expect("queue", errNotAdmitted, "reserve", 0)
	for _, seats := range [][]int{{}, {-1}, {5}, {0, 1, 2, 3, 4}} {
		a.expect("seats", errSelection, "reserve", seats...)
	}
	a.expect("cart", "", "reserve", 1, 0, 1)
	a.expect("cart", errOtherCart, "reserve", 2)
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

// The test plays a web server that freezes between reading the cart and recording the sale.
func TestFenceStopsAFrozenWebServer(t *testing.T) {
	t.Parallel()
	d := deploy(t, 1, filepath.Join(t.TempDir(), "db"))
	url, _ := d.webServer("-capacity 0")
	a, b := newVisitor(t, url), newVisitor(t, url)
	a.expect("cart", "", "reserve", 7, 8)
	first := buyerOf(d.name, a.cookie)
	cart, err := d.reservations.Get(t.Context(), first.cart())
	must(t, err)
	a.do("cancel")
	b.expect("cart", "", "reserve", 8)
	if err := d.store.sell(t.Context(), cart, []int{7, 8}, first); !errors.Is(err, fence.ErrStale) {
		t.Fatalf("got %v, want %v", err, fence.ErrStale)
	}
	b.expect("bought", "", "pay", 8)
}
