package main

import (
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/examples/shop/bot"
)

func TestARestartContinuesTheSale(t *testing.T) {
	t.Parallel()
	flags := []string{"-seats", "3", "-database", filepath.Join(t.TempDir(), "db")}
	url, shop := startShop(t, append(flags, "-open-in", "0"))
	owner, late := newVisitor(t, url), newVisitor(t, url)
	owner.await("seats", "join")
	owner.expect("cart", "", "reserve", 0, 1)
	owner.expect("bought", "", "pay", 0, 1)
	late.await("seats", "join")
	late.expect("cart", "", "reserve", 2)
	must(t, shop.stop())

	url, shop = startShop(t, append(flags, "-open-in", "1h"))
	next := newVisitor(t, url)
	next.await("seats", "join")
	next.expect("seats", errTaken, "reserve", 1)
	next.expect("cart", "", "reserve", 2)
	next.expect("bought", "", "pay", 2)
	must(t, shop.stop())

	url, _ = startShop(t, flags)
	newVisitor(t, url).expect("sold-out", "", "join")
	owner.Servers = []string{url}
	if got := owner.do("view"); !slices.Equal(got.Seats, []int{0, 1}) {
		t.Errorf("the first buyer sees %+v, want seats 0 and 1", got)
	}
}

func TestTwoWindowsPlaceOneOrder(t *testing.T) {
	t.Parallel()
	const buyers = 20
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -standing 100")
	for range buyers {
		one := newVisitor(t, url)
		other := one.anotherWindow()
		var windows sync.WaitGroup
		var first, second bot.View
		windows.Go(func() { first = one.do("stand", 1) })
		windows.Go(func() { second = other.do("stand", 2) })
		windows.Wait()

		stored, err := d.store.orderOf(t.Context(), buyerOf(d.name, one.Cookie))
		must(t, err)
		if stored.standing != first.Standing || stored.standing != second.Standing || first.Notice+second.Notice != string(errOtherOrder) {
			t.Fatalf("stored %+v; the windows show %+v and %+v", stored, first, second)
		}
	}
}

// The buyer never sees the confirmation, joins a full shop from an older window, and reloads while Ticketing is down.
func TestBoughtTicketsStayVisible(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 0")
	jar, err := cookiejar.New(nil)
	must(t, err)
	browser := &http.Client{Jar: jar}
	var lostWindow visitor
	stageAfter := func(action string) string {
		response, err := browser.Post(url+"/api/"+action, "application/json", strings.NewReader("[]"))
		must(t, err)
		defer response.Body.Close()
		for _, cookie := range response.Cookies() {
			if cookie.Name == cookieName {
				lostWindow = newVisitor(t, url)
				lostWindow.Cookie = cookie.Value
			}
		}
		var v view
		must(t, json.NewDecoder(response.Body).Decode(&v))
		return v.Stage
	}
	eventually(t, "admission", func() bool { return stageAfter("join") == "seats" })
	lostWindow.expect("cart", "", "reserve", 0)
	lostWindow.expect("bought", "", "pay", 0)
	newVisitor(t, url).await("seats", "join")

	if got := stageAfter("join"); got != "bought" {
		t.Errorf("after another join, the buyer sees %q", got)
	}
	d.node.kill()
	if got := stageAfter("view"); got != "bought" {
		t.Errorf("without Ticketing, the buyer sees %q", got)
	}
}

func TestAWaiterSeesTheSelloutOfAnotherWebServer(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 1h")
	waiter := newVisitor(t, url)
	waiter.expect("countdown", "", "join")
	must(t, d.closeDoor(t.Context()))
	waiter.expect("sold-out", "", "view")
}

func TestABuyerLearnsOfACartThatOutlivedTheVisit(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 1 -open-in 0")
	v := newVisitor(t, url)
	owner := buyerOf(d.name, v.Cookie)
	_, err := d.reservations.Create(t.Context(), owner.door(), reservation.Request{Semaphore: d.name, Lease: time.Second})
	must(t, err)
	_, err = d.reservations.Create(t.Context(), owner.cart(), reservation.Request{Keys: d.keysOf([]int{0}), Lease: time.Second})
	must(t, err)
	want := errExpired + " " + lostPlace[reservation.CauseExpired]
	eventually(t, "both endings", func() bool {
		v.Cart = "the last one that a sleeping page saw"
		return v.do("view").Lost == string(want)
	})
}
