package router

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

const (
	rock = iota
	jazz
	shop
)

var venue = [][]string{
	rock: {"/club/rock/"},
	jazz: {"/club/jazz", "/en/jazz/", "/j"},
	shop: {"/checkout", "/tickets/café/", "/shop-api"},
}

func wantRoom(t *testing.T, r *Router, targets string, room int, wantErr error) {
	t.Helper()
	for target := range strings.FieldsSeq(targets) {
		u, err := url.ParseRequestURI(target)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := r.Path(u.Path); got != room || !errors.Is(err, wantErr) {
			t.Errorf("%s: room %d and error %v, want %d and %v", target, got, err, room, wantErr)
		}
	}
}

func TestPathsMatchDecodedByWholeSegmentsInAnyCase(t *testing.T) {
	r := New(venue...)
	wantRoom(t, r, `/club/rock /club/rock/ /club/rock/cart/add /CLUB/Rock/ /club/%72ock/ /club%2Frock/ /club/roc%E2%84%AA/`, rock, nil)
	wantRoom(t, r, `/club/jazz/ /en/jazz /j/x /club/jazz/club/rock/`, jazz, nil)
	wantRoom(t, r, `/tickets/caf%C3%A9 /TICKETS/CAF%C3%89/a /t%C4%B1ckets/café /%C5%BFhop-api`, shop, nil)
	wantRoom(t, r, `/ * /club /club/ /club/rock-2/ /club/roc /rock/ /en/club/rock/ /jazz /checkouts /about?to=/club/rock/`, NoRoom, nil)
	wantRoom(t, New(), `/ /club/rock/ //club`, NoRoom, nil)
}

func TestAmbiguousPaths(t *testing.T) {
	wantRoom(t, New(venue...), `
		/club/jazz/../rock/ /club/jazz/%2e%2e/rock/ /club/jazz/%252e%252E/rock/ /club/jazz/..;/rock/ /club/jazz%2F..%2Frock/
		/club/jazz/..%5Crock/ /static/../club/rock/ /club/jazz/.%09./rock/ /club/jazz/%25252e%25252e/rock/ /club/jazz/..;a
		/club/jazz/%25%2532e%25%2532e/rock/ /club/jazz/%252%09e%252%09e/rock/
		//club/rock/ /club//rock /./club/rock/ /club/./rock /club;a/rock/ /club/rock;a/cart /;a/club/rock /club%5Crock/
		/club/%2572ock/ /club%252Frock /club/rock%00.css /club/ro%0Ack/ /club/rock%3Fa /club/rock%23a //host/club/rock/
		/club;a%5Cb/rock /club/rock%253Ba`, NoRoom, ErrAmbiguousPath)
}

func TestAWholeSiteHasNoAmbiguity(t *testing.T) {
	r := New([]string{"/a", "/"})
	wantRoom(t, r, `/ /a /b/../c //a /%252e`, 0, nil)
	if room, err := r.Request("/a", http.Header{"Script-Name": {"/a"}}); room != 0 || err != nil {
		t.Errorf("with Script-Name: room %d, error %v", room, err)
	}
}

// The forms of these URLs are those of pretix, WooCommerce, Shopware, Magento, PrestaShop, Vendure, Java shops, and image services.
func TestOrdinaryURLsAreNotAmbiguous(t *testing.T) {
	r := New(venue...)
	wantRoom(t, r, `
		/club/rock/cart/add /club/rock/checkout/questions/ /club/rock/redeem?voucher=A%2FB..C /club/rock/w/0123456789abcdef/cart/add
		/club/rock/order/AB1CD/s3cret/download/1/pdf /club/rock//?utm_source=mail /club/rock/?next=/club/jazz/../x /club/rock/12/
		/club/rock/;jsessionid=1A2B.node1 /club/rock;jsessionid=1A2B.node1 /club/rock/seats;row=3;seat=4/hold /club/rock/. /club/rock/%0A
		/club/rock/Row%20A%2F12 /club/rock/50%25-off /club/rock/poster%2520large.jpg /club/rock/and-then...`, rock, nil)
	wantRoom(t, r, `/checkout/order-received/17/?key=wc_order_a /checkout;jsessionid=1A2B /shop-api?languageCode=de`, shop, nil)
	wantRoom(t, r, `
		/static//a.css //static/pretixbase/js/a.js //favicon.ico // /. /./static/a.css /club// /club//folk/ /club/folk//cart
		/static/CACHE/css/output.4f2a.css /media/pub/club/rock/logo.abc.png /media//pub/club/rock/logo.png /control/event/club/rock/
		/api/v1/organizers/club/events/rock/orders/ /_stripe/webhook/ /.well-known/acme-challenge/a-b_c /jsi18n/pt-br/
		/?wc-ajax=checkout /?add-to-cart=12&redirect=..%2F..%2F //?wc-api=wc_stripe //wp-json/wc/store/v1/products /index.php/product/cap/
		/wp-content/plugins/shop//assets/js/a.min.js /wp-content/uploads/2027/06/Poster...final.jpg /wp-content/uploads/a%2520b.jpg
		/wp-admin/load-styles.php?load%5Bchunk_0%5D=a,b /product/100%25-cotton /product/%E3%83%81%E3%82%B1%E3%83%83%E3%83%88/ /caf%E9
		/100%25 /what%3F /faq/why...%3F /c%23-books /search/AC%2FDC /search/rock;%20jazz /search/a%5Cb /search/a%09b /club/rock%20night
		/;jsessionid=1A2B /cart;jsessionid=1A2B.node1 /p/wait...;jsessionid=1A2B /cars;color=red/list /(S(lit3py55t21z5v55vlm25s55))/a.aspx
		/customer/account/login/referer/aHR0cHM6Ly9hLmV4YW1wbGUv~/ /customer/uenc/aHR0cDovL2E%2C/ /static/version1/frontend//a.css
		/12-shirts/3-cap.html?q=Size-S%2FM /widgets/checkout/info /thumbnail/a1/b2/1700000000/a_400x400.jpg /assets/preview/3f/a__preview.jpg
		/_next/static/chunks/pages/%5B...slug%5D-1a2b.js /_next/image?url=%2F..%2Fa.png /cdn-cgi/image/width=80,quality=75/https://a.example/b.jpg
		/unsafe/300x200/https%3A%2F%2Fa.example%2Fb.jpg /rails/blobs/eyJfcmFpbHMiOnt9fQ==--1a2b/a.png /@scope/a@1.2.3/b.js /a%2520b.pdf`, NoRoom, nil)
}

func TestHeaders(t *testing.T) {
	r := New(venue...)
	for _, c := range []struct {
		path, name, value string
		room              int
		err               error
	}{
		{"/club/jazz/a", "X-Original-Url", "/club/jazz/a?b", jazz, nil},
		{"/club/jazz/a", "X-Original-Url", "https://a.example/en/jazz/", jazz, nil},
		{"/club/jazz/a", "X-Original-Url", "/about", jazz, nil},
		{"/about", "X-Rewrite-Url", "/index.php/about", NoRoom, nil},
		{"/about", "Referer", "/club/rock/", NoRoom, nil},
		{"/about", "X-Original-Url", "/club/rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "X-Original-Uri", "/club/rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "X_rewrite.url", "/club/rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "Path_info", "/club/jazz/../rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "X-Original-Url", "club/rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "X-Original-Url", "a:club/rock/", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "X-Original-Url", "/club/rock#a", NoRoom, ErrTargetHeader},
		{"/club/jazz/a", "Script_name", "/club/jazz", NoRoom, ErrPrefixHeader},
		{"/about", "X-Script-Name", "/about", NoRoom, ErrPrefixHeader},
	} {
		room, err := r.Request(c.path, http.Header{"Accept": {"*/*"}, c.name: {c.path, c.value}})
		if room != c.room || !errors.Is(err, c.err) {
			t.Errorf("%s with %s: %s: room %d and error %v, want %d and %v", c.path, c.name, c.value, room, err, c.room, c.err)
		}
	}
}

func TestCheckPath(t *testing.T) {
	for _, path := range []string{"/", "/a", "/club/rock/", "/café/", "/c++/", "/a.b/~c_d-e", "/.gateway", "/a...b"} {
		if err := CheckPath(path); err != nil {
			t.Error(err)
		}
	}
	for _, path := range []string{
		"", "club", "https://a.example/b", "//a", "/a//b", "/a/../b", "/a/*", "/a/.+", "/a$", "/(a|b)", "/{event}/", "/a?b", "/a#b", "/caf%C3%A9",
		"/a,/b", "/a;/b", `\a`, "/a\u200b", "/a b", "/a\x1b", "/.gate", "/.GATE/poll",
	} {
		if CheckPath(path) == nil {
			t.Errorf("%q is accepted", path)
		}
	}
}

func TestOverlap(t *testing.T) {
	for paths, want := range map[string]bool{
		"/": true, "/Club": true, "/club/rock": true, "/a /club/rock/vip/": true, "/club/rock-2": false, "/rock /club/jazz": false,
	} {
		list := strings.Fields(paths)
		if Overlap(list, venue[rock]) != want || Overlap(venue[rock], list) != want {
			t.Errorf("%s: want %t", paths, want)
		}
	}
}

func TestAnOrdinaryRequestAllocatesNothing(t *testing.T) {
	var rooms [][]string
	for i := range 100 {
		rooms = append(rooms, []string{fmt.Sprint("/club/event-", i)})
	}
	r, header := New(rooms...), http.Header{"Accept": {"*/*"}, "X-Forwarded-For": {"203.0.113.9"}, "Sec-Fetch-Mode": {"cors"}}
	for _, path := range []string{"/club/event-99/cart/add", "/static/a.css"} {
		if n := testing.AllocsPerRun(100, func() { r.Request(path, header) }); n > 0 {
			t.Errorf("%s: %v allocations", path, n)
		}
	}
}
