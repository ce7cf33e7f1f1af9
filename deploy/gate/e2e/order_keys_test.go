package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	annsKey = "0b9c1a52-6f0e-4c1d-9d57-3f1e7a20c441"
	bobsKey = "7d2e8f13-41ab-4b6e-8a09-c5d4e6f70b92"
)

func inVisit(n int64) string { return fmt.Sprint("Ticketing-Entry: admitted; visit=AAAA.", n) }

func TestOrderChecksOfTheManualKnowARepeatByItsKey(t *testing.T) {
	const copies = 10
	for name, f := range frameworks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := f.start(t)
			var visits atomic.Int64
			got := countResults(copies, func() string { return order(t, shop, "", inVisit(visits.Add(1)), "Idempotency-Key: "+annsKey) })
			if len(got) != 1 {
				t.Fatalf("one order in %d visits: %v", copies, got)
			}
			first := slices.Collect(maps.Keys(got))[0]
			gatetest.Equal(t, first+" is a payment page", strings.HasPrefix(first, "/pay/"), true)

			browser := gatetest.Browser{T: t, URL: "http://" + shop}
			form := browser.Post("/order", "order_key="+annsKey, "Content-Type: application/x-www-form-urlencoded", "Ticketing-Entry: guest")
			gatetest.Equal(t, "the key in a form", form.Header.Get("Location"), first)

			session := newSession(t, shop)
			second := order(t, shop, session, inVisit(100), "Idempotency-Key: "+bobsKey)
			gatetest.Equal(t, second+" is another order", strings.HasPrefix(second, "/pay/") && second != first, true)
			gatetest.Equal(t, "an earlier key in that visit", order(t, shop, session, inVisit(100), "Idempotency-Key: "+annsKey), first)
			gatetest.Equal(t, "a new key in that visit", order(t, shop, "", inVisit(100), "Idempotency-Key: x"+bobsKey), "409")
			gatetest.Equal(t, "a key that others could choose too", order(t, shop, "", inVisit(101), "Idempotency-Key: 1"), "400")
			gatetest.Equal(t, "a key without a turn", order(t, shop, "", "Ticketing-Entry: open", "Idempotency-Key: "+annsKey), "403")
		})
	}
}

// Each request of the program arrives in a new visit.
func TestTheManualsProgramRepeatsAnOrderWithItsKey(t *testing.T) {
	shop := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: frameworks["express"].start(t)})
	var visits atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, value, _ := strings.Cut(inVisit(visits.Add(1)), ": ")
		r.Header.Set(name, value)
		shop.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)

	program := printed(t, "ORDERS.md", "js file=place-order.mjs", "placeOrder") + `
const place = async cart => (await placeOrder(process.argv[2], cart)).url
const cart = {fields: {quantity: 2}}
const first = await place(cart)
console.log(await place(cart) === first, await place({fields: cart.fields}) === first)`
	printedLine := output(t, nil, lookPath(t, "node"), write(t, t.TempDir(), "main.mjs", program), front.URL+"/order")
	gatetest.Equal(t, "a repeat and a new cart get the first order", string(printedLine), "true false\n")
}
