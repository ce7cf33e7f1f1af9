package shop_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const bestButton = "[data-action=best]"

// sell records the seats from first to last as sold.
func (d *deployment) sell(first, last int) {
	_, err := d.db.Exec(`WITH RECURSIVE seats(seat) AS (SELECT $2 UNION ALL SELECT seat + 1 FROM seats WHERE seat < $3)
		INSERT INTO tickets SELECT $1, seat, 'box office' FROM seats`, saleName, first, last)
	must(d.t, err)
}

// sees waits until an element is on the screen, with nothing in front of it.
func (p phone) sees(selector string) {
	p.Await(fmt.Sprintf(`(element => {
		const box = element.getBoundingClientRect();
		return document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === element;
	})(document.querySelector(%q))`, selector))
}

func seatButton(seat int) string { return fmt.Sprintf("#map :nth-child(%d)", seat+1) }

// expectWholeLabels selects seats on the narrowest phone, where their bold labels must fit.
func (p phone) expectWholeLabels(seats ...int) {
	toggleAll := func() {
		for _, seat := range seats { // WebDriver would scroll it under the footer
			p.Eval(fmt.Sprintf("void document.querySelector(%q).scrollIntoView({block: 'center'})", seatButton(seat)), nil)
			p.choose(seat)
		}
	}
	p.resize(320)
	toggleAll()
	p.Await(`[...document.querySelectorAll('#map [aria-pressed=true]')].every(seat => {
		const label = document.createRange();
		label.selectNodeContents(seat);
		return label.getBoundingClientRect().width <= seat.clientWidth && seat.scrollHeight <= seat.clientHeight;
	})`)
	p.Shoot("shop-narrow")
	toggleAll()
	p.resize(390)
}

func TestBrowserFindsAPairAmongTenThousandSeats(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 0 -seats 10000 -cart 15m")
	d.sell(0, 9002)
	_, err := d.db.Exec(`DELETE FROM tickets WHERE seat BETWEEN 4000 AND 8999 AND seat % 10 = 7`) // one is left in each of these rows
	must(t, err)
	observer := newVisitor(t, url)
	eventually(t, "the stock", func() bool { return observer.do("view").Free == 500+997 })

	p := openPhone(t, url)
	p.shows("seats")
	p.sees(seatButton(4007))
	p.sees(bestButton)
	p.Shoot("shop-large-hall")
	p.expectWholeLabels(8877, 9999)
	p.freeze()
	p.Click(bestButton)
	p.Text("#cart .tickets", `^Seat 901D\s+Seat 901E$`)
	p.expectIgnored(payButton)
	p.thaw()

	p.Click("#change")
	p.sees(seatButton(9003))
	p.sees("#back")
	p.sees("#seats .timer")
	p.Shoot("shop-large-hall-change")
	p.press(keyEnter, keyRight, keyRight, keyEnter)
	p.Text("#selection", "^901E, 901F$")
	p.Click(reserveButton)
	p.shows("cart")
	p.Click(payButton)
	p.Text("#bought .tickets", `^Seat 901E\s+Seat 901F$`)
}

func TestBrowserExplainsARefusedPick(t *testing.T) {
	d := deploy(t, 1, sqliteFile(t))
	url, _ := d.webServer("-capacity 0 -seats 7 -cart 15m")
	newVisitor(t, url).expect("cart", "", "reserve", 2)
	p := openPhone(t, url)
	p.shows("seats")
	p.suspend()
	before := p.middle("#map")
	p.Click("#together :nth-child(3)")
	p.Click(bestButton)
	p.Text("#notice", "^Not that many seats are free side by side")
	p.Shoot("shop-none-together")
	if after := p.middle("#map"); after != before {
		t.Errorf("the map has moved from %v to %v", before, after)
	}

	p.anotherWindow(t, url).expect("cart", "", "best", 1)
	p.Click(bestButton)
	p.Text("#notice", noticeOtherCart)
	p.Text("#cart .tickets", "^Seat 1E$")
	p.Click("[data-action=cancel]")
	p.shows("seats")
	p.Click("#together :nth-child(2)")
	p.Click(bestButton)
	p.Text("#cart .tickets", `^Seat 1D\s+Seat 1E$`)
}

func TestBrowserPicksThroughAFailover(t *testing.T) {
	d := deploy(t, 3, sqliteFile(t))
	url, _ := d.webServer("-capacity 0 -cart 15m")
	d.sell(1, 8)
	d.sell(13, 17)
	d.sell(22, 25)
	d.sell(36, 39)
	newVisitor(t, url).expect("cart", "", "best", 3)
	newVisitor(t, url).expect("cart", "", "best", 4)
	p := openPhone(t, url)
	p.Text("#seats .free", "^172 available$")
	p.Shoot("shop-best")

	d.killLeader()
	p.Click(bestButton)
	p.Text("#cart .tickets", `^Seat 2J\s+Seat 2K$`)
	p.Click(payButton)
	p.shows("bought")
	if sold := d.soldSeats(); len(sold) != 23 || !slices.Contains(sold, 19) {
		t.Errorf("sold %v", sold)
	}
}

func TestTheShopRefusesANodeWithoutSeatMaps(t *testing.T) {
	t.Parallel()
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"status":404,"code":"unknown_route"}`)
	}))
	defer older.Close()
	shop := launchShop(t, daemon.Options{Bin: program(t, buildShop), Args: []string{"-capacity", "0", "-ticketing", older.URL, "-database", sqliteFile(t)}})
	if got := awaitRefusal(t, shop); !strings.Contains(got, "needs release 1.22.0") {
		t.Errorf("the shop says %q", got)
	}
}
