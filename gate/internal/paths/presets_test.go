package paths

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestPretixPresetOpensNoDisguisedCart(t *testing.T) {
	p, err := Compile(Options{Preset: "pretix", Open: []string{"/club/free/"}})
	gatetest.Must(t, err)
	for path, open := range map[string]bool{
		"/club/gig/order/AB123/x/w/0123456789abcdef/cart/add":          false,
		"/club/gig/stripe/return/w/0123456789abcdef/checkout/confirm/": false,
		"/club/gig/order/AB123/x/w/0123456789abcdef/":                  false,
		"/gig/ticket/AB123/x/new/0123456789abcdef/7/":                  false,
		"/club/gig/paypal2/return/w/0123456789abcdef/redeem":           false,
		"/club/gig/paypal2/w/0123456789abcdef/return/":                 true,
		"/control/event/crew/summerfestival26/":                        true,
		"/api/new/0123456789abcdef/cart/add":                           false,
		"/ticket/2026/checkout/confirm/":                               false,
		"/widget/product_list":                                         false,
		"/control/event/crew/summerfestival26/orders/":                 true,
		"/club/free/cart/add":                                          true, // the exceptions do not apply to --open
	} {
		if p.closes("GET", path) == open {
			t.Errorf("%s: open is %t", path, !open)
		}
	}
}

func TestWooCommercePresetLetsBuyersPay(t *testing.T) {
	for _, home := range []string{"/?", "/de/?", "/pt-br/?", "/?lang=de&"} {
		wantOpen(t, Options{Preset: "woocommerce"}, map[string]bool{
			"POST " + home + "wc-ajax=wc_stripe_update_order_status":   true,
			"GET " + home + "wc-ajax=wc_stripe_verify_intent&order=7":  true,
			"POST " + home + "wc-ajax=ppc-create-order":                true,
			"POST " + home + "wc-ajax=ppc-approve-order":               true,
			"GET " + home + "wc-ajax=ppc-return-url&token=T":           true,
			"POST " + home + "wc-ajax=wcpay_pay_for_order":             true,
			"POST " + home + "wc-api=wc_stripe":                        true,
			"GET " + home + "download_file=12&order=k&uid=u&key=k":     true,
			"GET " + home + "download_file=":                           false,
			"POST " + home + "wc-ajax=checkout":                        false,
			"POST " + home + "wc-ajax=ppc-change-cart":                 false,
			"POST " + home + "wc-ajax=wc_stripe_add_to_cart":           false,
			"POST " + home + "wc-ajax=wcpay_create_order&from=product": false,
		})
	}
	wantOpen(t, Options{Preset: "woocommerce"}, map[string]bool{
		"GET /de/kasse/order-pay/7/?key=k":           true,
		"GET /de/shop/kasse/order-received/7/?key=k": true,
		"POST /de/wc-api/bank/":                      true,
		"POST /de/wp-json/wc/store/v1/checkout/7":    true,
		"POST /de/wp-json/wc/store/v1/checkout":      false,
		"GET /de/":                                   false,
		"GET /de/kasse/":                             false,
		"GET /product/ticket/?download_file=12":      false,
	})
}

func TestPretixPreset(t *testing.T) {
	p, err := Compile(Options{Preset: "pretix"})
	gatetest.Must(t, err)
	for open, list := range map[bool]string{
		true: `/static/pretixbase/js/a.js /media/pub/logo.png /jsi18n/en/ /control /control/ /control/event/club/gig/orders/ /healthcheck/
			/api/v1/organizers/club/checkinrpc/redeem/ /_stripe/webhook/ /_paypal/webhook/ /robots.txt /favicon.ico /.well-known/apple-pay
			/club/gig/order/AB123/secret/ /club/gig/order/AB123/secret/pay/1/confirm /club/gig/ticket/AB123/1/secret/ /order/AB123/secret/
			/club/gig/stripe/return/AB123/hash/1/ /club/gig/paypal2/return/ /club/gig/resend/ /club/gig/waitinglist/ /club/gig/theme.css
			/widget/v2.en.js /club/gig/widget/v2.css`,
		false: `/ /club/ /club/gig/ /club/gig/cart/add /club/gig/checkout/confirm/ /club/gig/redeem/ /club/gig/widget/product_list
			/club/gig/w/0123456789abcdef/cart/add /club/gig/order/../cart/add /club/order/cart/add /club/order/checkout/confirm/
			/order/gig/cart/add /ticket/gig/checkout/confirm/ /controlroom/gig/ /apiary/gig/ /club/stripe/`,
	} {
		for path := range strings.FieldsSeq(list) {
			if p.closes("GET", path) == open {
				t.Errorf("%s: open is %t", path, !open)
			}
		}
	}
}

func TestWooCommercePreset(t *testing.T) {
	wantOpen(t, Options{Preset: "woocommerce"}, map[string]bool{
		"GET /wp-content/uploads/a.png": true, "GET /wp-admin": true, "POST /wp-login.php": true, "GET /wp-cron.php?doing_wp_cron=1": true,
		"POST /?wc-api=wc_stripe": true, "POST /wc-api/bank/": true, "POST /wp-json/paypal/v1/incoming": true,
		"GET /checkout/order-received/7/?key=k": true, "POST /checkout/order-pay/7/?key=k": true, "POST /wp-json/wc/store/v1/checkout/7": true,
		"GET /wp-json/?rest_route=/wc/store/v1/cart": true, // the manual's check for the plugin

		"GET /": false, "GET /checkout/": false, "POST /?wc-ajax=checkout": false, "GET /?add-to-cart=7": false,
		"GET /?wc-api=": false, "GET /?wc-api=&product=ticket": false,
		"POST /wp-json/wc/store/v1/checkout": false, "POST /wp-json/wc/store/v1/batch": false, "POST /wp-json/wc/store/cart/add-item": false,
	})
}
