package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"
)

const (
	// clickPatience is how long a buyer waits for a page, with all its redirects.
	clickPatience = 20 * time.Second
	// clicks make a purchase: the page, the checkout, the button to pay, and the provider's button.
	clicks = 4
	tier   = "gala-floor"
	bought = "bought"
)

var (
	checkoutForm = regexp.MustCompile(`action="/orders/([^/"]+)/checkout"`)
	csrfField    = regexp.MustCompile(`name="csrfmiddlewaretoken" value="(\w+)"`)
	freeSeat     = regexp.MustCompile(`name="seat" value="([^"]+)">`)

	errGaveUp    = errors.New("gave up")
	errNoAnswer  = errors.New("no answer")
	errWrongPage = errors.New("wrong page")
)

// trip is one buyer's visit to the Django shop. Times are in seconds.
type trip struct {
	order   string  // the ID in its form
	page    float64 // how long the first page took, or the buyer waited for it
	ended   float64 // since the start of the sale
	outcome string  // bought, or the click that failed and why
}

// browser has one buyer's cookies and last page.
type browser struct {
	client   http.Client
	location *url.URL
	page     string
}

// buy makes one attempt to buy a standing ticket. With wantsSeat, it adds a seat if the page shows a free one.
func buy(ctx context.Context, transport http.RoundTripper, shop *url.URL, wantsSeat bool) (t trip) {
	jar, _ := cookiejar.New(nil) // it never fails
	b := browser{client: http.Client{Transport: transport, Jar: jar}, location: shop}
	failsAt := func(click string, err error) trip {
		t.outcome = fmt.Sprintf("%s: %v", click, err)
		return t
	}

	began := time.Now()
	err := b.click(ctx, "/", nil, "/checkout")
	t.page = time.Since(began).Seconds()
	if err != nil {
		return failsAt("page", err)
	}
	t.order = b.find(checkoutForm)
	form := url.Values{"tier:" + tier: {"1"}}
	if free := freeSeat.FindAllStringSubmatch(b.page, -1); wantsSeat && len(free) > 0 {
		form.Set("seat", free[rand.IntN(len(free))][1])
	}
	if err := b.click(ctx, "/orders/"+t.order+"/checkout", form, `name="pay"`); err != nil {
		return failsAt("checkout", err)
	}
	if err := b.click(ctx, "", url.Values{"pay": {""}}, providerPage); err != nil {
		return failsAt("pay", err)
	}
	if err := b.click(ctx, "", url.Values{}, "Your order is paid"); err != nil {
		return failsAt("return", err)
	}
	t.outcome = bought
	return t
}

// find returns the first group of a pattern in the last page, or "".
func (b *browser) find(pattern *regexp.Regexp) string {
	if match := pattern.FindStringSubmatch(b.page); match != nil {
		return match[1]
	}
	return ""
}

// click follows a link, or sends a form of the last page. The page that it leads to must contain wanted.
func (b *browser) click(ctx context.Context, link string, form url.Values, wanted string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, clickPatience, errGaveUp)
	defer cancel()
	target, err := b.location.Parse(link)
	if err != nil {
		return err
	}
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
		form.Set("csrfmiddlewaretoken", b.find(csrfField))
	}
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := b.client.Do(request)
	if err != nil {
		return cmp.Or(context.Cause(ctx), errNoAnswer)
	}
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		return cmp.Or(context.Cause(ctx), errNoAnswer)
	}
	b.location = response.Request.URL
	b.page = string(page)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	if !strings.Contains(b.page, wanted) {
		return errWrongPage
	}
	return nil
}
