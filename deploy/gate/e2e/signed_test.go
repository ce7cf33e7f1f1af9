package e2e

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/gate/sitecheck"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const otherSecret = "the-secret-of-another-gate"

var anySignature = regexp.MustCompile(`\d+ [0-9a-f]{64}`)

func shopKey(t *testing.T, secret string) string {
	t.Helper()
	key := output(t, []string{"TICKETING_GATE_SECRET=" + secret}, program(t, buildCLI), "gate", "shop-key")
	return strings.TrimSpace(string(key))
}

// signedAsStaff returns the headers that a gate with this shop key sends for staff.
func signedAsStaff(key string, at time.Time) []string {
	mac := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%d staff", at.Unix())
	return []string{"Ticketing-Entry: staff", fmt.Sprintf("Ticketing-Signature: %d %x", at.Unix(), mac.Sum(nil))}
}

// strangers returns the headers of clients that have not passed the gate.
func strangers(t *testing.T) map[string][]string {
	t.Helper()
	return map[string][]string{
		"no header":      nil,
		"no signature":   {"Ticketing-Entry: staff"},
		"a forged one":   signedAsStaff("", time.Now()),
		"an expired one": signedAsStaff(shopKey(t, gateSecret), time.Now().Add(-6*time.Minute)),
		"another gate's": signedAsStaff(shopKey(t, otherSecret), time.Now()),
	}
}

// pluginShop is the directory of a site that runs testdata/verify/checkout.php.
type pluginShop string

func (dir pluginShop) setKey(t *testing.T, key string) {
	t.Helper()
	checkout, err := filepath.Abs("testdata/verify/checkout.php")
	check(t, err)
	write(t, string(dir), "index.php", fmt.Sprintf("<?php define('TICKETING_SHOP_KEY', '%s'); require '%s';", key, checkout))
}

// wantKeyCloses requires that strangers can order on a way around the gate only with "off" or "try:". It leaves the key set.
func (dir pluginShop) wantKeyCloses(t *testing.T, checkOut func(headers ...string) gatetest.Response) {
	t.Helper()
	key := shopKey(t, gateSecret)
	clients := strangers(t)
	for _, stage := range []struct{ name, key, want string }{
		{"without a key", "", "refused"},
		{"with the key off", "off", "ordered"},
		{"with a key on trial", "try:" + key, "ordered"},
		{"with a key", key, "refused"},
	} {
		dir.setKey(t, stage.key)
		for kind, headers := range clients {
			gatetest.Equal(t, stage.name+", "+kind, checkOut(headers...).Body, stage.want)
		}
	}
	gatetest.Equal(t, "with a valid signature", checkOut(signedAsStaff(key, time.Now())...).Body, "ordered")
}

// keyedSale is a site whose shop has the plugin and a key.
type keyedSale struct {
	*site
	plugin       pluginShop
	buyer, staff *gatetest.Browser
}

func startKeyedSale(t *testing.T, f front) *keyedSale {
	t.Helper()
	dir := t.TempDir()
	s := &keyedSale{plugin: pluginShop(dir)}
	s.plugin.setKey(t, shopKey(t, gateSecret))
	shop := freeAddress(t)
	php := start(t, daemon.Options{Bin: lookPath(t, "php"), Args: []string{"-n", "-S", shop, dir + "/index.php"}})
	awaitStatus(t, php, "http://"+shop, http.StatusOK)

	s.site = startSite(t, f, 1, shop, "--open", "/webhook", "--staff", writeStaff(t), "--storefront", storefrontOrigin)
	s.buyer, s.staff = s.stranger(), s.stranger()
	await(t, "the buyer in the shop", func() bool { return s.buyer.Visit("/").Status == http.StatusOK })
	s.staff.Visit("/")
	s.staff.SendCode(staffCode)
	return s
}

func (s *keyedSale) stranger() *gatetest.Browser {
	return &gatetest.Browser{T: s.t, URL: "http://" + s.front}
}

// post retries while the proxy or a restarted gate is not ready.
func (s *keyedSale) post(b *gatetest.Browser, uri string, headers ...string) (got gatetest.Response) {
	s.t.Helper()
	await(s.t, "the shop's response", func() bool {
		got = b.Post(uri+"?ticketing-check=1", "seat=1", headers...)
		return got.Status < http.StatusInternalServerError && got.Status != http.StatusTooManyRequests
	})
	return got
}

func (s *keyedSale) wantSales(when string) {
	s.t.Helper()
	for range s.gates { // the proxy takes them in turn
		gatetest.Equal(s.t, when+", a buyer", s.post(s.buyer, "/order").Body, "ordered")
	}
	gatetest.Equal(s.t, when+", staff", s.post(s.staff, "/order").Body, "ordered")
	verdict := s.post(s.stranger(), "/webhook").Header.Get("Ticketing-Verdict")
	gatetest.Equal(s.t, when+", a webhook", verdict, "valid accepted")
}

func (s *keyedSale) restartGates(secrets string, flags ...string) {
	s.t.Helper()
	usual := s.gateFlags
	s.gateFlags = slices.Concat(usual, flags)
	for i := range s.gates {
		s.killGate(i)
		s.startGate(i, "TICKETING_GATE_SECRET="+secrets)
	}
	s.gateFlags = usual
}

// wantOwnSignatureIgnored sends signatures through the proxy. The gate signs no TRACE, so only a client's own could arrive.
func (s *keyedSale) wantOwnSignatureIgnored() {
	s.t.Helper()
	gatetest.Equal(s.t, "a buyer's own signature", s.post(s.buyer, "/order", "Ticketing-Signature: 1 2").Body, "ordered")
	trace := s.staff.Send(http.MethodTrace, "/?ticketing-check=1", "Ticketing-Signature: 1 2")
	if s.proxy.program == "nginx" {
		gatetest.Equal(s.t, "a TRACE", trace.Status, http.StatusMethodNotAllowed)
		return
	}
	gatetest.Equal(s.t, "a TRACE", trace.Header.Get("Ticketing-Verdict"), "missing refused")
}

func (s *keyedSale) wantNoSignatureShown() {
	s.t.Helper()
	asksAboutPage := []string{"X-Forwarded-Method: GET", "X-Forwarded-Uri: /"}
	asksAboutPreflight := []string{
		"X-Forwarded-Method: OPTIONS", "X-Forwarded-Uri: /", "Origin: " + storefrontOrigin, "Access-Control-Request-Method: PUT",
	}
	uris := []string{"/.gate/check", "/.gate/check?nginx", "/.gate/%63heck", "//.gate/check", "/a/../.gate/check", "/.gate/refuse", "/"}
	if !s.proxy.balancesOnly {
		uris = append(uris, "/?reflect", "/webhook?reflect")
		proxy := gatetest.Browser{T: s.t, URL: "http://" + s.gates[0], Cookie: s.staff.Cookie}
		shown := proxy.Send(http.MethodGet, "/.gate/check", asksAboutPage...).Header.Get("Ticketing-Signature")
		gatetest.Equal(s.t, "the proxy gets a signature", anySignature.MatchString(shown), true)
	}
	for _, uri := range uris {
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodOptions} {
			for _, headers := range [][]string{asksAboutPage, asksAboutPreflight} {
				got := s.staff.Send(method, uri, headers...)
				if anySignature.MatchString(fmt.Sprint(got.Header, got.Body)) {
					s.t.Errorf("%s %s with %s shows a signature", method, uri, headers[0])
				}
			}
		}
	}
}

func TestAShopWithAKeySells(t *testing.T) {
	fronts := maps.Clone(forwardAuthFronts)
	fronts["reserved nginx"] = reservedFronts["reserved nginx"]
	// Traefik passes a client's X-Forwarded-Uri on to the gate only from a CDN that it trusts.
	const web = "address: 127.0.0.1:8000"
	fronts["traefik"] = fronts["traefik"].edited(web, web+"\n    forwardedHeaders: {trustedIPs: [127.0.0.1/32]}")
	sideBySide(t, fronts, func(t *testing.T, f front) {
		s := startKeyedSale(t, f)
		s.wantSales("at first")
		s.wantOwnSignatureIgnored()
		s.wantNoSignatureShown()
		report := runSiteCheck(t, "http://"+s.front, sitecheck.Options{Address: netip.MustParseAddr("127.0.0.1"), LongPoll: shortPoll})
		gatetest.Equal(t, "the site check proves the key", hasFinding(report, sitecheck.OK, "signature"), true)

		s.restartGates(otherSecret + "," + gateSecret)
		s.wantSales("with the key of the second secret")
		s.plugin.setKey(t, shopKey(t, otherSecret))
		s.wantSales("with the key of the first secret")

		for _, mode := range []string{"--observe", "--off"} {
			s.restartGates(otherSecret, mode)
			s.buyer = s.stranger()
			s.wantSales("under " + mode)
		}
		s.wantNoSignatureShown()
	})
}

func TestAKeyClosesAReachableOrigin(t *testing.T) {
	s := startKeyedSale(t, nginxInFront)
	stranger := gatetest.Browser{T: t, URL: "http://" + s.shop}
	s.plugin.wantKeyCloses(t, func(headers ...string) gatetest.Response {
		return stranger.Post("/order", "seat=1", headers...)
	})
	s.wantSales("with a key")
}
