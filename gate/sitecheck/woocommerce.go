package sitecheck

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// WordPress takes orders on open paths too, where only the plugin in deploy/woocommerce refuses them.
// With the key "off", the plugin takes a request without Ticketing-Entry for one of a shop that has no gate.

const (
	// pluginHeader is the plugin's response to a marked URL.
	pluginHeader = "Ticketing-Plugin"
	pluginBlind  = "no-entry"

	// The preset protects the first of the cart's URLs, and has to leave the second open.
	cartPath     = "wp-json/wc/store/v1/cart"
	openCartPath = "wp-json/?rest_route=/wc/store/v1/cart"

	cureEntry  = "Send every path through the gate before any rewrite, and pass Ticketing-Entry to PHP (deploy/gate/README.md)."
	curePlugin = "Install the plugin of this release, and clear the page cache (docs/WOOCOMMERCE.md). " + cureEntry
)

// wordPressFiles load WooCommerce, are harmless to GET, and often have their own rule in a proxy.
var wordPressFiles = []string{indexFile, nestedIndexFile, "wp-admin/admin-ajax.php", "wp-login.php", "xmlrpc.php"}

// apiLink finds the directory of WordPress in a Link header.
var apiLink = regexp.MustCompile(`<https?://[^/>]+(/(?:[\w-]+/)*)wp-json/>`)

// isWooCommerce goes by a class of the body, which survives plugins that combine assets.
func (r *response) isWooCommerce() bool { return r.isSuccess() && r.contains("woocommerce-no-js") }

func (r *response) isFromBlindPlugin() bool { return r.header.Get(pluginHeader) == pluginBlind }

func (r *response) showsPlugin() bool {
	return r.header.Get(pluginHeader) != "" || r.contains(gatePrefix+"gate.js")
}

// isCart recognizes a cart of the Store API.
func (r *response) isCart() bool {
	var cart struct{ Errors []json.RawMessage }
	err := json.Unmarshal(r.body, &cart)
	return r.isSuccess() && err == nil && cart.Errors != nil
}

// isAPIError recognizes a refusal by WordPress's REST API, which a firewall's would not resemble.
func (r *response) isAPIError() bool {
	var refusal struct {
		Code string
		Data struct{ Status int }
	}
	err := json.Unmarshal(r.body, &refusal)
	return err == nil && refusal.Code != "" && refusal.Data.Status == r.status
}

func (s *site) isWooCommerce() bool {
	return s.login.echo.Seen.Preset == "woocommerce" || slices.ContainsFunc(s.served, (*response).isWooCommerce)
}

func (s *site) wordPressDirectory() string {
	for _, page := range s.served {
		match := apiLink.FindStringSubmatch(strings.Join(page.header.Values("Link"), ","))
		if match != nil {
			return match[1]
		}
	}
	return "/"
}

func (s *site) checkPlugin(ctx context.Context) verdict {
	dir := s.wordPressDirectory()
	cart := s.load(ctx, marked(dir+openCartPath), navigation)
	responses := append(slices.Clone(s.served), cart)
	if slices.ContainsFunc(responses, (*response).showsPlugin) {
		for _, file := range wordPressFiles {
			responses = append(responses, s.load(ctx, marked(dir+file), navigation))
		}
	}

	blind := slices.IndexFunc(responses, (*response).isFromBlindPlugin)
	unsigned := slices.IndexFunc(responses, (*response).faultsSignature)
	switch {
	case unsigned >= 0:
		return s.explainSignature(responses[unsigned])
	case blind >= 0:
		return fail("the plugin gets no Ticketing-Entry at %.200s, and so checks no order there", responses[blind].url.Path).
			advise(cureEntry)
	case cart.contains("ticketing_not_admitted"):
		return ok("the plugin refuses a stranger's cart")
	case cart.isCart() && cart.showsPlugin():
		return warn("the plugin gets Ticketing-Entry, but WooCommerce reports no error for a stranger's cart").
			advise("Let the room cover the whole shop, and try to order without a turn (docs/WOOCOMMERCE.md).")
	case cart.isCart():
		// A room that leaves the cart open may be meant for another part of the site.
		return failOrWarn(s.protects(ctx, dir+cartPath), "WooCommerce accepts a stranger's cart, so anyone can order").
			advise(curePlugin)
	case slices.ContainsFunc(s.served, (*response).showsPlugin):
		return ok("the plugin gets Ticketing-Entry")
	case cart.isAPIError() && !cart.showsPlugin() && slices.ContainsFunc(s.served, (*response).isWooCommerce):
		return failOrWarn(s.protects(ctx, dir+cartPath), "neither WooCommerce's pages nor its API show the plugin that checks orders").
			advise(curePlugin)
	}
	return warn("no page shows the plugin, so orders may go unchecked").advise(curePlugin)
}
