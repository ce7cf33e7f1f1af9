package gate

// pretixEvent matches what precedes the paths of an event: /ORGANIZER/EVENT, /EVENT on an organizer's domain, or nothing on the
// event's own.
const pretixEvent = `(/[^/]+){0,2}`

// presets are the open lists of known shops.
var presets = map[string][]string{
	"pretix": {
		// Assets, staff pages, the API of door scanners, and the payment providers' callbacks.
		`/(static|media|jsi18n|widget|control|api|_stripe|_paypal|_paypal2|\.well-known)/`,
		`/(robots\.txt|favicon\.ico|site\.webmanifest|browserconfig\.xml|healthcheck|metrics|csp_report|control|redirect|locale/set)/?$`,
		// Existing orders and their payment, which buyers reach from an e-mail or from their bank. Order codes are in upper case,
		// which tells them from the shop of an organizer or event that is named "order".
		pretixEvent + `/(order|ticket)/[A-Z0-9]+/[^/]+/`,
		pretixEvent + `/(stripe|paypal|paypal2)/(webhook|return|abort|redirect|sca|sca_return|pay)(/|$)`,
		pretixEvent + `/(resend/?|waitinglist(/|/remove)?|theme\.css|widget/v\d+\.css)$`,
	},
}
