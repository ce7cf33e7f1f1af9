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
	d := deploy(t, 1, filepath.Join(t.TempDir(), "db"))
	url, _ := d.webServer(flags)
	a, b, c := newVisitor(t, url), newVisitor(t, url), newVisitor(t, url)
	a.expect("welcome", errNotAdmitted, "stand", 1)
	a.await("seats", "join")
	for _, quantity := range [][]int{{}, {0}, {-1}, {5}, {1, 2}} {
		a.expect("seats", errQuantity, "stand", quantity...)
	}
	a.expect("bought", "", "stand", 3)
	a.expect("bought", "", "stand", 3)
	err := d.store.sellStanding(t.Context(), buyerOf(d.name, a.cookie), 1) // a repeat that was already admitted
	if !errors.Is(err, errOtherOrder) {
		t.Fatalf("got %v, want %v", err, errOtherOrder)
	}
	b.await("seats", "join")
	b.expect("cart", "", "reserve", 0)
	b.expect("bought", "", "pay", 0)

	restarted, _ := d.webServer(flags)
	c.servers = []string{restarted}
	c.await("seats", "join")
	c.expect("seats", errFewStanding, "stand", 3)
	c.expect("bought", "", "stand", 2)
	newVisitor(t, url).await("sold-out", "view")
	d.checkStanding(5, []*visit{{bot: a.bot, last: a.do("view")}, {bot: c.bot, last: c.do("view")}})
}

func TestARefusedBuyerCanTryAgain(t *testing.T) {
	t.Parallel()
	d := deploy(t, 1, filepath.Join(t.TempDir(), "db"))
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
	d := deploy(t, 1, filepath.Join(t.TempDir(), "db"))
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
	owner := newVisitor(t)
	_, err = db.Exec(`CREATE TABLE tickets (sale text NOT NULL, seat integer NOT NULL, buyer text NOT NULL, PRIMARY KEY (sale, seat));
		INSERT INTO tickets VALUES ('concert', 7, $1)`, buyerOf("concert", owner.cookie))
	must(t, err)
	must(t, db.Close())

	url, _ := deploy(t, 1, file).webServer("-capacity 0 -seats 9")
	owner.servers = []string{url}
	owner.expect("bought", "", "view")
	next := newVisitor(t, url)
	next.expect("seats", errTaken, "reserve", 7)
	next.expect("cart", "", "reserve", 8)
	next.expect("bought", "", "pay", 8)
}

func TestBrowserBuysStandingTickets(t *testing.T) {
	url, _ := deploy(t, 1, filepath.Join(t.TempDir(), "db")).webServer("-capacity 0 -standing 7")
	p := openPhone(t, url)
	p.Text("#standing-left", "^7 left$")
	p.choose(0)
	p.Await("document.querySelector('[data-action=stand]').disabled") // it would not pay for that seat
	p.choose(0)
	p.Click("#quantity :nth-child(4)")
	p.Text("[data-action=stand]", `^Pay \$120$`)
	p.Await("document.documentElement.scrollWidth <= 390")
	p.Shoot("shop-standing")
	p.suspend()
	rival := newVisitor(t, url)
	rival.expect("bought", "", "stand", 4)
	observer := newVisitor(t, url)
	eventually(t, "the new stock", func() bool { return observer.do("view").StandingLeft == 3 })
	p.Click("[data-action=stand]")
	p.Text("#notice", string(errFewStanding))
	p.Await("document.querySelector('#quantity :nth-child(4)').disabled && document.querySelector('[data-action=stand]').disabled")
	p.Click("#quantity :nth-child(3)")
	p.Click("[data-action=stand]")
	p.Text("#bought .tickets", `^(Standing\s*){3}$`)
	p.Shoot("shop-standing-bought")
}

// checkStanding requires that all standing tickets are sold, and that each buyer has exactly those that were confirmed.
func (d *deployment) checkStanding(total int, visits []*visit) {
	ctx := d.t.Context()
	confirmed := 0
	for _, v := range visits {
		confirmed += v.last.Standing
		stored, err := d.store.standingOf(ctx, d.store.db, buyerOf(d.name, v.cookie))
		must(d.t, err)
		if stored != v.last.Standing {
			d.t.Errorf("a buyer has %d standing tickets, and saw %d", stored, v.last.Standing)
		}
	}
	recorded, err := queryNumber(ctx, d.store.db, `SELECT sum(quantity) FROM standing_orders`)
	must(d.t, err)
	left, err := queryNumber(ctx, d.store.db, selectStanding, d.name)
	must(d.t, err)
	if confirmed != total || recorded != total || left != 0 {
		d.t.Errorf("of %d standing tickets, %d are confirmed, %d recorded and %d left", total, confirmed, recorded, left)
	}
}
