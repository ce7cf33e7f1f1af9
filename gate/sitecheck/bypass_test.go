package sitecheck

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate"
)

const (
	phpFiles   = `^[^?]*\.php($|\?)`
	poweredPHP = "X-Powered-By: PHP/8.2"
)

// framework serves its pages with and without /index.php, and does not reveal PHP.
var framework rule = func(x exchange) reply {
	page := strings.TrimPrefix(strings.TrimPrefix(x.URL.Path, "/shop"), "/index.php")
	if strings.Contains(page, marker) {
		return answers(404, "")(x)
	}
	return answers(200, "<title>Shop "+page+"</title>"+strings.Repeat(`<a href="/">`, 10)+rand.Text())(x)
}

func protect(pattern string) change {
	return func(_ *testing.T, cfg *gate.Config) { cfg.Protect = []string{pattern} }
}

func limitsMadeUpPaths(rest rule) rule {
	return func(x exchange) reply {
		if strings.Contains(x.URL.Path, marker) {
			return answers(429, "")(x)
		}
		return rest(x)
	}
}

func TestWaysAroundTheGate(t *testing.T) {
	subpath := []string{"/shop/cart"}
	blog := answers(200, "<title>Blog</title>", poweredPHP)
	openIndex := func(_ *testing.T, cfg *gate.Config) { cfg.Open = []string{`/index\.php$`} }
	runAll(t, map[string]scenario{
		"gated PHP":         {shop: framework},
		"refused PHP":       {rule: at(phpFiles, answers(403, ""))},
		"no PHP":            {rule: at(phpFiles, answers(404, ""))},
		"nginx's redirect":  {rule: at(phpFiles, answers(301, "<center>nginx</center>", "Location: /"))},
		"open index":        {shop: framework, gates: openIndex},
		"beside a blog":     {shop: framework, paths: subpath, rule: below(exchange.pass, blog)},
		"room at a subpath": {shop: framework, paths: subpath, gates: calendar("room,paths\ndoor,/shop/\n")},
		"one page for all":  {shop: blog, gates: protect("/(tickets|cart)")},
		"port 80 redirects": {plain: answers(301, "", "Location: https://shop.test/")},
		"port 80, no shop":  {plain: blog},

		"soft 404":      {rule: at(phpFiles, answers(200, "Not here")), warns: "/index.php"},
		"challenge":     {rule: at(phpFiles, answers(200, challengePage)), warns: "/index.php"},
		"rate limit":    {rule: at(phpFiles, answers(429, "")), warns: "not checked"},
		"no index":      {rule: at(phpFiles, answers(404, "File not found.\n")), warns: "reaches PHP"},
		"a form's file": {rule: at(phpFiles, answers(404, "")), page: `<form action="/order.php">`, warns: "PHP files in /"},

		"soft 404, then a limit": {rule: at(phpFiles, limitsMadeUpPaths(answers(200, "Not here"))), warns: "/index.php"},
		"one page, then a limit": {
			shop: blog, gates: protect("/(tickets|cart)"), warns: "at /index.php/tickets",
			rule: at(`^/index\.php/`, limitsMadeUpPaths(exchange.pass)),
		},

		"earlier rewrite":  {shop: blog, rule: at(`^/[^/?]+/index\.php`, toShop), fails: "top of the server block"},
		"index":            {shop: framework, rule: at(phpFiles, toShop), fails: "at /index.php"},
		"index redirects":  {rule: at(phpFiles, answers(302, "", "Location: /", poweredPHP)), fails: "at /index.php"},
		"index in subpath": {shop: framework, paths: subpath, rule: below(at(phpFiles, toShop), blog), fails: "at /shop/index.php"},
		"other files":      {shop: blog, rule: at(`^/ticketing-[^?]*\.php`, toShop), fails: "PHP files in /"},
		"path info":        {shop: framework, rule: at(`^/index\.php/`, toShop), fails: "at /index.php/tickets"},
		"open path info":   {shop: framework, gates: protect("/(tickets|cart)"), fails: "at /index.php/tickets"},
		"port 80":          {plain: toShop, fails: "port 80"},
	})
}

// wooCommerce stands in for a shop with the plugin.
type wooCommerce struct {
	noPlugin, olderPlugin, noEntry, noAPI, noScript, noClass bool
}

func (w wooCommerce) rule() rule {
	return func(x exchange) reply {
		hasEntry := x.Header.Get("Ticketing-Entry") != "" && !w.noEntry && !w.noPlugin
		r := w.content(x.URL.Path, hasEntry)(x)
		if x.URL.Query().Has(marker) && !w.noPlugin && !w.olderPlugin {
			r.Header().Set("Ticketing-Plugin", map[bool]string{true: "entry", false: "no-entry"}[hasEntry])
		}
		return r
	}
}

func (w wooCommerce) content(path string, hasEntry bool) rule {
	isAPI := path == "/wp-json/"
	switch {
	case isAPI && w.noAPI:
		return answers(401, `{"code":"rest_disabled","data":{"status":401}}`)
	case isAPI && hasEntry:
		return answers(200, `{"errors":[{"code":"ticketing_not_admitted"}]}`)
	case isAPI:
		return answers(200, `{"errors":[]}`)
	case w.noClass:
		return answers(200, "<body>")
	case hasEntry && !w.noScript:
		return answers(200, `<script src="/.gate/gate.js"></script><body class="woocommerce-no-js">`)
	}
	return answers(200, `<body class="woocommerce-no-js">`)
}

func TestWooCommerceMustRefuseStrangers(t *testing.T) {
	preset := func(_ *testing.T, cfg *gate.Config) { cfg.Preset = "woocommerce" }
	correct := wooCommerce{}.rule()
	runAll(t, map[string]scenario{
		"correct":          {gates: preset, shop: correct},
		"no preset":        {shop: correct},
		"combined scripts": {gates: preset, shop: wooCommerce{olderPlugin: true, noScript: true}.rule()},
		"no API":           {gates: preset, shop: wooCommerce{olderPlugin: true, noAPI: true}.rule()},
		"only the header":  {gates: preset, shop: wooCommerce{noScript: true, noAPI: true}.rule()},
		"denied login":     {gates: preset, shop: correct, rule: at(`^/wp-login`, answers(403, ""))},

		"no error": {
			gates: preset, shop: correct, warns: "reports no error",
			rule: at(`^/wp-json/`, answers(200, `{"errors":[]}`, "Ticketing-Plugin: entry")),
		},
		"firewall": {
			gates: preset, shop: wooCommerce{noScript: true, olderPlugin: true}.rule(), warns: "Install the plugin",
			rule: at(`^/wp-json/`, answers(403, `{"code":"blocked"}`)),
		},
		"no sign":      {gates: preset, shop: wooCommerce{noPlugin: true, noAPI: true, noClass: true}.rule(), warns: "Install the plugin"},
		"another sale": {gates: protect("/(tickets|cart)"), shop: wooCommerce{noPlugin: true}.rule(), warns: "anyone can order"},

		"no plugin":           {gates: preset, shop: wooCommerce{noPlugin: true}.rule(), fails: "anyone can order"},
		"no plugin, no API":   {gates: preset, shop: wooCommerce{noPlugin: true, noAPI: true}.rule(), fails: "nor its API"},
		"no plugin, no class": {gates: preset, shop: wooCommerce{noPlugin: true, noClass: true}.rule(), fails: "anyone can order"},
		"no entry":            {gates: preset, shop: wooCommerce{noEntry: true, noAPI: true}.rule(), fails: "no Ticketing-Entry"},
		"no entry, older":     {gates: preset, shop: wooCommerce{noEntry: true, olderPlugin: true}.rule(), fails: "anyone can order"},
		"ungated API":         {gates: preset, shop: correct, rule: at(`^/wp-json/`, toShop), fails: "at /wp-json/"},
		"earlier rewrite":     {gates: preset, shop: correct, rule: at(`^/[^/?]+/index\.php`, toShop), fails: "before any rewrite"},
		"ungated login":       {gates: preset, shop: correct, rule: at(`^/wp-login`, toShop), fails: "at /wp-login.php"},
	})
}
