package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pretendShop answers like the Django shop and its provider, without a network. Each of the shop's answers takes delay.
type pretendShop struct {
	provider *provider
	delay    time.Duration
	refuses  bool
	seat     string
	webhooks atomic.Int64
}

func (s *pretendShop) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Host == "provider" {
		s.provider.routes().ServeHTTP(w, r)
	} else {
		select {
		case <-time.After(s.delay):
			s.serve(w, r)
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

func (s *pretendShop) serve(w http.ResponseWriter, r *http.Request) {
	const token = `name="csrfmiddlewaretoken" value="secret"`
	_, noCookie := r.Cookie("sessionid")
	switch {
	case r.URL.Path == "/":
		http.SetCookie(w, &http.Cookie{Name: "sessionid", Value: "ann"})
		io.WriteString(w, `action="/orders/7/checkout" name="seat" value="A1" disabled> name="seat" value="A2"> `+token)
	case r.URL.Path == "/webhook":
		s.webhooks.Add(1)
	case r.Method == http.MethodGet && s.provider.charges()["7"] > 0:
		io.WriteString(w, "Your order is paid.")
	case r.Method == http.MethodGet:
		io.WriteString(w, `name="pay" `+token)
	case noCookie != nil || r.FormValue("csrfmiddlewaretoken") != "secret":
		w.WriteHeader(http.StatusForbidden)
	case s.refuses:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/orders/7/checkout":
		s.seat = r.FormValue("seat")
		http.Redirect(w, r, "/orders/7", http.StatusFound)
	default:
		id := s.provider.start(httptest.NewRequest(http.MethodPost, "/?order=7&return=http://shop/orders/7", nil))
		http.Redirect(w, r, "http://provider/pay/"+id, http.StatusFound)
	}
}

func TestABuyerGivesEachClickItsPatience(t *testing.T) {
	for _, c := range []struct {
		delay   time.Duration
		refuses bool
		outcome string
		page    float64
		charges int
	}{
		{delay: 9 * time.Second, outcome: bought, page: 9, charges: 1},
		{delay: 11 * time.Second, outcome: "checkout: gave up", page: 11}, // the redirect takes another 11 s
		{delay: time.Minute, outcome: "page: gave up", page: 20},
		{refuses: true, outcome: "checkout: status 503"},
	} {
		synctest.Test(t, func(t *testing.T) {
			shop := &pretendShop{delay: c.delay, refuses: c.refuses}
			shop.provider = newProvider(shop)
			got := buy(t.Context(), shop, &url.URL{Scheme: "http", Host: "shop"}, true)
			shop.provider.webhooks.Wait()
			if got.outcome != c.outcome || got.page != c.page {
				t.Errorf("%+v: got %+v", c, got)
			}
			if charges := shop.provider.charges()["7"]; charges != c.charges || int(shop.webhooks.Load()) != c.charges {
				t.Errorf("%+v: got %d charges and %d webhooks", c, charges, shop.webhooks.Load())
			}
			if got.outcome == bought && shop.seat != "A2" {
				t.Errorf("bought seat %q, want the free one", shop.seat)
			}
		})
	}
}

func TestACanceledPaymentCannotBePaid(t *testing.T) {
	p := newProvider(nil)
	call := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		p.routes().ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, nil))
		return w
	}
	id := call("/api/start?order=7").Body.String()
	state := call("/api/state?cancel=True&id=" + id).Body.String()
	code := call("/pay/" + id).Code
	if state != paymentCanceled || code != http.StatusNotFound || len(p.charges()) != 0 {
		t.Errorf("got the state %q, the status %d and the charges %v", state, code, p.charges())
	}
}

func TestAuditOfAccounts(t *testing.T) {
	for name, spoil := range map[string]func(*accounts){
		"right":                  func(*accounts) {},
		"a lost order":           func(a *accounts) { a.charges["gone"] = 1 },
		"charged, but canceled":  func(a *accounts) { a.charges["bob"] = 1 },
		"charged twice":          func(a *accounts) { a.charges["ann"] = 2 },
		"never charged":          func(a *accounts) { clear(a.charges) },
		"delivered twice":        func(a *accounts) { a.deliveries["ann"] = 2 },
		"never delivered":        func(a *accounts) { clear(a.deliveries) },
		"a delivery of no order": func(a *accounts) { a.deliveries["gone"] = 1 },
		"still pending":          func(a *accounts) { a.states["bob"] = "pending" },
		"wrong stock":            func(a *accounts) { a.standing = 2 },
		"a seat sold twice":      func(a *accounts) { a.seatLines = append(a.seatLines, [2]string{"A1", "bob"}) },
		"a seat never returned":  func(a *accounts) { a.seats["A2"] = "bob" },
		"a misinformed buyer":    func(a *accounts) { *a = accounts{} },
	} {
		once := map[string]int{"ann": 1}
		a := accounts{
			states: map[string]string{"ann": "paid", "bob": "canceled"}, charges: once, deliveries: maps.Clone(once),
			seats: map[string]string{"A1": "ann"}, seatLines: [][2]string{{"A1", "ann"}}, standing: 1,
		}
		spoil(&a)
		err := a.audit([]trip{{order: "ann", outcome: bought}, {order: "bob", outcome: "pay: gave up"}})
		if errors.Is(err, errAccounts) == (name == "right") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSaleTable(t *testing.T) {
	sales := planSales(options{only: *regexp.MustCompile("burst|3 × capacity")})
	trips := []trip{
		{page: 0.25, ended: 1, outcome: bought},
		{page: 0.5, ended: 3, outcome: bought},
		{page: 0.5, ended: 6, outcome: bought},
		{page: 2, ended: 3, outcome: "checkout: gave up"},
	}
	result := func(s sale, orders int) saleResult {
		return saleResult{sale: s, trips: trips, orders: orders, paid: 3, peak: 2, seconds: 4}
	}
	got := saleTable("title", []saleResult{result(sales[0], 4), result(sales[1], 3), result(sales[1], 4)})
	const want = `| a burst of 100 | 2.0 | 4 | 4 | 3 | 25 | 1 | 0.50 / 2.00 |
| 3 × capacity | 2.0 | 4 | 3 | 3 | 25 | 0 | 0.50 / 2.00 |
| 3 × capacity (**failed**) | 2.0 | 4 | 4 | 3 | 25 | 1 | 0.50 / 2.00 |
`
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant the rows\n%s", got, want)
	}
}

func TestTheGuideAndTheShopHaveWhatTheBenchmarkReads(t *testing.T) {
	for file, patterns := range map[string][]any{
		guide:                         {guideGunicorn, guidePermits, guideServer},
		"examples/django/haproxy.cfg": {guideServer, guideProxy},
		"examples/django/shop/templates/index.html": {checkoutForm},
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, pattern := range patterns {
			if !regexp.MustCompile(fmt.Sprint(pattern)).Match(text) {
				t.Errorf("%s does not match %v", file, pattern)
			}
		}
	}
}

func TestArrivalsAreARepeatablePoissonProcess(t *testing.T) {
	arrivals := poisson(1000, 10)
	if !slices.Equal(arrivals, poisson(1000, 10)) {
		t.Error("two runs have different arrivals")
	}
	longGaps := 0
	for i := 1; i < len(arrivals); i++ {
		if arrivals[i]-arrivals[i-1] > 0.001 {
			longGaps++
		}
	}
	if len(arrivals) < 9700 || len(arrivals) > 10300 || longGaps < 3500 || longGaps > 3850 {
		t.Errorf("got %d arrivals and %d gaps above the mean, want about 10000 and 10000/e", len(arrivals), longGaps)
	}
}
