package main

import (
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestRulesOfStandingTickets(t *testing.T) {
	t.Parallel()
	const flags = "-seats 1 -standing 5 -capacity 2 -open-in 0"
	d := deploy(t)
	url, _ := d.webServer(flags)
	a, b, c := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	a.expect("welcome", errNotAdmitted, "stand", 1)
	a.await("seats", "join")
	for _, quantity := range [][]int{{}, {0}, {-1}, {5}, {1, 2}} {
		a.expect("seats", errQuantity, "stand", quantity...)
	}
	a.expect("bought", "", "stand", 3)
	a.expect("bought", "", "stand", 3)
	err := d.store.sellStanding(t.Context(), buyerOf(d.name, a.Cookie), 1) // a repeat that was already admitted
	if !errors.Is(err, errOtherOrder) {
		t.Fatalf("got %v, want %v", err, errOtherOrder)
	}
	b.await("seats", "join")
	b.expect("cart", "", "reserve", 0)
	b.expect("bought", "", "pay", 0)

	restarted, _ := d.webServer(flags)
	c.Servers = []string{restarted}
	c.await("seats", "join")
	c.expect("seats", errFewStanding, "stand", 3)
	c.expect("bought", "", "stand", 2)
	newVisitor(t, url).await("sold-out", "view")

	for v, want := range map[visitor]int{a: 3, c: 2} {
		stored, err := d.store.standingOf(t.Context(), d.store.db, buyerOf(d.name, v.Cookie))
		must(t, err)
		if seen := v.do("view").Standing; stored != want || seen != want {
			t.Errorf("a buyer has %d standing tickets and sees %d, want %d", stored, seen, want)
		}
	}
	recorded, err := queryNumber(t.Context(), d.store.db, `SELECT sum(quantity) FROM standing_orders`)
	must(t, err)
	left, err := queryNumber(t.Context(), d.store.db, selectStanding, d.name)
	must(t, err)
	if recorded != 5 || left != 0 {
		t.Errorf("of 5 standing tickets, %d are recorded and %d left", recorded, left)
	}
}

func TestARefusedBuyerCanTryAgain(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	url, _ := d.webServer("-capacity 0 -standing 5")
	control := func(c reservation.Controls) { must(t, d.operator.SetSemaphore(t.Context(), d.standingSemaphore(), c)) }
	control(reservation.Controls{OpenAt: time.Now().Add(time.Hour)})
	buyer := newVisitor(t, url)
	buyer.expect("seats", errCrowded, "stand", 2)
	control(reservation.Controls{OpenNow: true})
	buyer.await("bought", "stand", 2)
}

func TestAnOrderOutlivesItsPermit(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	d.capacity, d.standing = 0, 5
	must(t, d.openStanding(t.Context()))
	blocker, err := d.store.db.BeginTx(t.Context(), nil)
	must(t, err)
	outcome := make(chan error, 1) // a failed test does not receive
	go func() {                    // ends with the test's context
		outcome <- d.stand(t.Context(), request{buyer: "ann", numbers: []int{2}})
	}()
	eventually(t, "the order's connection", func() bool { return d.store.db.Stats().InUse == 2 })
	must(t, d.operator.PurgeSemaphore(t.Context(), d.standingSemaphore(), reservation.Purge{Holders: true}))
	must(t, blocker.Rollback())
	must(t, <-outcome)
	if left, err := d.standingLeft(t.Context()); left != 3 {
		t.Errorf("%d tickets are left, want 3; error %v", left, err)
	}
}

func TestADatabaseWithOnlySeatsOpens(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "db")
	db, err := sql.Open("sqlite", file)
	must(t, err)
	owner := newVisitor(t, "")
	_, err = db.Exec(`CREATE TABLE tickets (sale text NOT NULL, seat integer NOT NULL, buyer text NOT NULL, PRIMARY KEY (sale, seat));
		INSERT INTO tickets VALUES ('concert', 7, $1)`, buyerOf("concert", owner.Cookie))
	must(t, err)
	must(t, db.Close())

	url, _ := deployOn(t, file).webServer("-capacity 0 -seats 9")
	owner.Servers = []string{url}
	owner.expect("bought", "", "view")
	next := newVisitor(t, url)
	next.expect("seats", errTaken, "reserve", 7)
	next.expect("cart", "", "reserve", 8)
	next.expect("bought", "", "pay", 8)
}
