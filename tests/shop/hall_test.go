package shop_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/testdb"
)

func onBothDatabases(t *testing.T, test func(*testing.T, *deployment)) {
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		test(t, deploy(t, 1, sqliteFile(t)))
	})
	t.Run("postgresql", func(t *testing.T) {
		t.Parallel()
		test(t, deploy(t, 1, testdb.Start(t, "postgresql").String()))
	})
}

// beginSale sells the last of three seats and two of five standing tickets, and stops the web server.
func (d *deployment) beginSale() {
	url, server := d.webServer("-capacity 0 -seats 3 -standing 5")
	seated := newVisitor(d.t, url)
	seated.expect("cart", "", "reserve", 2)
	seated.expect("bought", "", "pay", 2)
	newVisitor(d.t, url).expect("bought", "", "stand", 2)
	must(d.t, server.Stop())
}

// finishSale restarts without -seats and -standing, and requires that exactly the tickets that beginSale has left are for sale.
func (d *deployment) finishSale() {
	url, _ := d.webServer("-capacity 0")
	seated, standing := newVisitor(d.t, url), newVisitor(d.t, url)
	seated.expect("seats", noticeUnknownSeat, "reserve", 3)
	seated.expect("cart", "", "reserve", 0, 1)
	seated.expect("bought", "", "pay", 0, 1)
	eventually(d.t, "only standing tickets", func() bool { return standing.do("view").Map == "sss" })
	standing.expect("seats", noticeFewStanding, "stand", 4)
	standing.expect("bought", "", "stand", 3)
	newVisitor(d.t, url).await("sold-out", "view")
}

func (d *deployment) expectRefusal(want string, flags ...string) {
	d.t.Helper()
	for _, flag := range flags {
		if got := awaitRefusal(d.t, d.launch("-capacity 0 "+flag)); !strings.Contains(got, want) {
			d.t.Errorf("with %q, the shop says %q, want %q", flag, got, want)
		}
	}
}

func TestARestartKeepsTheHall(t *testing.T) {
	t.Parallel()
	onBothDatabases(t, func(t *testing.T, d *deployment) {
		d.beginSale()
		// 200 seats are the default.
		d.expectRefusal("-seats 3 -standing 5", "-seats 2", "-seats 200", "-standing 0", "-seats 3 -standing 6")

		url, _ := d.webServer("-capacity 0 -sale matinee -seats 1")
		if got := newVisitor(t, url).do("view"); got.Map != "f" || got.StandingLeft != 0 {
			t.Errorf("another sale in the database shows %+v", got)
		}
		d.finishSale()
	})
}

func TestAFailedStartBeginsNoSale(t *testing.T) {
	t.Parallel()
	d := deploy(t, 1, sqliteFile(t))
	d.expectRefusal("the node refuses -claim", "-capacity 1 -seats 5 -claim 2h")
	busy := httptest.NewServer(nil)
	defer busy.Close()
	for want, flags := range map[string][]string{
		"choose another address": {"-listen", busy.Listener.Addr().String()},
		"needs -admin":           {"-listen", "127.0.0.1:0", "-admin", ""},
	} {
		shop, err := daemon.Start(daemon.Options{Bin: program(t, buildShop), Args: slices.Concat(d.args, flags), Env: d.env})
		must(t, err)
		t.Cleanup(shop.Kill)
		if got := awaitRefusal(t, shop); !strings.Contains(got, want) {
			t.Errorf("with %q, the shop says %q, want %q", flags, got, want)
		}
	}
	d.webServer("-capacity 0 -seats 3")
}

// Release 1.20.0 had the same tables, except for halls.
func TestASaleWithoutAHallNeedsItsSeatsOnce(t *testing.T) {
	t.Parallel()
	onBothDatabases(t, func(t *testing.T, d *deployment) {
		d.beginSale()
		_, err := d.db.Exec(`DROP TABLE halls`)
		must(t, err)
		d.expectRefusal("at least 3; start once with the -seats", "", "-standing 5", "-seats 2")

		_, server := d.webServer("-capacity 0 -seats 3")
		must(t, server.Stop())
		d.expectRefusal("-seats 3 -standing 5", "-seats 4", "-standing 3")
		d.finishSale()
	})
}
