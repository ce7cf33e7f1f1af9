package paths

// preset is the open list of a known shop: the paths that match open, and not except.
type preset struct {
	open, except []string
	warning      string // logged at the start
}

const (
	// pretixEvent matches what precedes the paths of an event: /ORGANIZER/EVENT, /EVENT on an organizer's domain, or nothing on the
	// event's own.
	pretixEvent = `(/[^/]+){0,2}`
	// pretixWidget names the cart of an embedded shop.
	pretixWidget = `w/[a-zA-Z0-9]{16}/`

	// wpHome matches the home page of WordPress, with the language prefix of a multilingual shop, such as /de/ or /pt-br/.
	wpHome = `(/[a-z]{2,3}([-_][a-zA-Z]{2,4})?)?/`
	// wpQuery starts the query of a URL that WooCommerce builds on the home page, whose language may be a parameter instead.
	wpQuery = `\?(lang=[\w-]+&)?`
)

var presets = map[string]preset{
	// scripts/pretix compares this list with the URL table of pretix.
	"pretix": {
		open: []string{
			// Each pattern has its own allowance: assets, staff pages and their exports, door scanners, and payment providers.
			`/(static|media|jsi18n|js_helpers|\.well-known)/`,
			`/(control|download)/`,
			`/api/`,
			`/(_stripe|_paypal)/`,
			`/(robots\.txt|site\.webmanifest|healthcheck|metrics|csp_report|agpl_source|control|redirect|locale/set)/?$`,
			pretixEvent + `/(favicon\.ico/?|theme\.css|widget/v\d+(\.css|\.[\w-]+\.js))$`,
			// Existing orders and their payment, which buyers reach from an e-mail or from their bank. Order codes are in upper case,
			// which tells them from the shop of an organizer or event that is named "order".
			pretixEvent + `/(order|ticket)/[A-Z0-9]+/[^/]+/`,
			pretixEvent + `/(stripe|paypal2?)/(` + pretixWidget + `)?(webhook|return|abort|redirect|sca|pay|xhr|[A-Z0-9]+/[^/]+/xhr)/`,
			pretixEvent + `/(resend/?|auth/|(` + pretixWidget + `)?waitinglist(/|/remove)?)$`,
			// Other sites that sign in customers through pretix.
			`(/[^/]+)?/(oauth2/v1/[a-z]+|\.well-known/openid-configuration)$`,
		},
		except: []string{
			// pretix finds the widget's routes anywhere in a path, even behind an order's.
			`.*` + pretixWidget + `(cart|checkout)/`,
			pretixEvent + `/(order|ticket|stripe|paypal2?)/.*` + pretixWidget + `(redeem/?|(\d+/)?(seatingframe/)?)$`,
			// An organizer or event may be named like an open path.
			pretixEvent + `/(cart/[a-z]+|checkout/[^/]+/?)$`,
		},
	},
	// WordPress can sell on any path, so these patterns only keep the crowd away. The plugin in deploy/woocommerce refuses the orders.
	"woocommerce": {
		open: []string{
			// Each pattern has its own allowance: assets, staff, integrations, payment providers, existing orders, the calls of
			// their pay page, and bought files.
			`/(wp-content/|wp-includes/|\.well-known/|favicon\.ico$)`,
			`/(wp-admin(/|$)|wp-(login|cron)\.php$)`,
			wpHome + `wp-json/`,
			wpHome + `(wc-api/|` + wpQuery + `wc-api=[^&])`,
			`(/[^/]+){1,3}/order-(received|pay)/`,
			// A refused call can lose the news of a charge, so all calls of Stripe, PayPal and WooPayments pass, except those below.
			wpHome + wpQuery + `wc-ajax=(wc_stripe_|ppc-|wcpay_)`,
			wpHome + wpQuery + `download_file=\d`,
		},
		// These fill or check out a cart. A buyer whose visit has ended gets a new place here, instead of the plugin's refusal.
		except: []string{
			wpHome + `wp-json/wc/store(/v\d+)?/(cart|batch|checkout/?$)`,
			wpHome + wpQuery + `wc-ajax=((wc_stripe|wcpay)_(add_to_cart|create_order)|ppc-(change|simulate)-cart)(&|$)`,
		},
		warning: "--preset woocommerce is unsafe without the plugin, because WordPress takes orders on open paths too; " +
			"the gate cannot tell whether it is installed, so check that as docs/WOOCOMMERCE.md shows",
	},
}
