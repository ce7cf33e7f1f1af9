package gate

import "testing"

func TestPretixPresetOpensNoDisguisedCart(t *testing.T) {
	p, err := compilePaths(&Config{Preset: "pretix", Open: []string{"/club/free/"}})
	must(t, err)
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
		wantOpen(t, Config{Preset: "woocommerce"}, map[string]bool{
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
	wantOpen(t, Config{Preset: "woocommerce"}, map[string]bool{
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
