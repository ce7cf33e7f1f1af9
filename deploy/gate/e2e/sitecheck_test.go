package e2e

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/sitecheck"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// shortPoll replaces the check's long poll where the shipped timeouts are not the subject.
const shortPoll = 4 * time.Second

// sideBySide runs all cases at once, whatever the number of cores, because a site check mostly waits.
func sideBySide[T any](t *testing.T, cases map[string]T, test func(*testing.T, T)) {
	slow.Test(t)
	t.Parallel()
	var running sync.WaitGroup
	for name, c := range cases {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, c) }) })
	}
	running.Wait()
}

// startingSale keeps the cases of sideBySide from starving other tests of CPU time.
var startingSale sync.Mutex

func startCheckedSale(t *testing.T, f front, gateFlags ...string) *sale {
	startingSale.Lock()
	defer startingSale.Unlock()
	return startEmptySale(t, f, append(gateFlags, "--staff", writeStaff(t), "--places-per-address", "20")...)
}

func runSiteCheck(t *testing.T, origin string, opts sitecheck.Options) sitecheck.Report {
	for _, path := range []string{"/", "/checkout"} {
		page, err := sitecheck.ParsePage(origin + path)
		check(t, err)
		opts.Pages = append(opts.Pages, page)
	}
	opts.Code, opts.Timeout = staffCode, 2*patience
	opts.Progress = func(f sitecheck.Finding) {
		if f.Status != sitecheck.OK {
			t.Log(f)
		}
	}
	report, err := sitecheck.Run(t.Context(), opts)
	check(t, err)
	return report
}

// checkSite runs the site check, and wants it to do no harm.
func (s *sale) checkSite(t *testing.T, origin string, opts sitecheck.Options) sitecheck.Report {
	report := runSiteCheck(t, origin, opts)
	for _, r := range s.standIn.Requests() {
		if r.Method != http.MethodGet || strings.Contains(fmt.Sprint(r), staffCode) {
			t.Errorf("the shop got %v", r)
		}
	}
	door, err := s.leader().Semaphore(http.MethodGet, "door", "")
	check(t, err)
	gatetest.Equal(t, "places taken", door.Held+door.Offered+door.Waiting, 0)
	return report
}

// checkOwnFront is checkSite without a CDN. A longPoll of zero is the real one.
func (s *sale) checkOwnFront(t *testing.T, longPoll time.Duration) sitecheck.Report {
	return s.checkSite(t, "http://"+s.front, sitecheck.Options{Address: netip.MustParseAddr("127.0.0.1"), LongPoll: longPoll})
}

func hasFinding(report sitecheck.Report, status sitecheck.Status, text string) bool {
	return slices.ContainsFunc(report.Checks, func(f sitecheck.Finding) bool {
		return f.Status == status && strings.Contains(f.String(), text)
	})
}

// wantCleanReport takes the report on a shop that has no key.
func (s *sale) wantCleanReport(t *testing.T, report sitecheck.Report) {
	gatetest.Equal(t, "failures and warnings", report.Failures+report.Warnings, 1)
	gatetest.Equal(t, "the warning is of the key", hasFinding(report, sitecheck.Warn, "shows no key"), true)
	gatetest.Equal(t, "all gates are counted", hasFinding(report, sitecheck.OK, fmt.Sprint(len(s.gates), " gates")), true)
	gatetest.Equal(t, "a gate is reserved", hasFinding(report, sitecheck.OK, "reach a reserved gate"), s.proxy.reserves)
}

func TestSiteCheckPassesOurConfigurations(t *testing.T) {
	fronts := everyFront()
	assets := printed(t, "CDN.md", "nginx", "proxy_cache")
	fronts["varnish"] = withVarnish(nginxInFront)
	fronts["varnish, forward-auth"] = withVarnish(forwardAuthFronts["nginx"])
	fronts["cached assets"] = inNginxSite(nginxInFront, "", assets)
	for name, f := range nginxFronts {
		fronts["a site's settings, "+name] = inNginxSite(f, nginxLimitZones+nginxSiteSettings, nginxSiteRoutes)
	}
	sideBySide(t, fronts, func(t *testing.T, f front) {
		s := startCheckedSale(t, f)
		s.wantCleanReport(t, s.checkOwnFront(t, 0))
	})
}

func ofRelease(commit string, f front) front {
	f.release = commit
	return f
}

func TestSiteCheckFailsFaultyProxies(t *testing.T) {
	type fault struct {
		front front
		says  string
	}
	const (
		v110, v111 = "de9a2840", "44ea6eef"
		overriding = "proxy_cache assets; proxy_ignore_headers Cache-Control; proxy_cache_valid 200 5m;"
		limitZone  = "limit_req_zone $limited zone=few:1m rate=1r/m; map $uri $limited { ~^/\\.gate/ all; }"
	)
	oldNginx := ofRelease(v110, forwardAuthFronts["nginx"])
	withoutShop := nginxInFront
	withoutShop.balancesOnly = false
	with := func(directives string) front { return inNginxSite(nginxInFront, limitZone, directives) }
	atCheckout := func(directives string) front {
		return with("location /checkout { proxy_pass http://ticketing_gates; " + directives + " }")
	}
	sideBySide(t, map[string]fault{
		"1.10.0, cache by URL":     {inNginxSite(oldNginx, "", "proxy_cache assets; proxy_cache_key $scheme$host$request_uri;"), "purge"},
		"1.10.0, overriding cache": {inNginxSite(oldNginx, "", overriding), "purge"},
		"1.11.0, Traefik":          {ofRelease(v111, reservedFronts["reserved traefik"]), "forged Forwarded"},

		"cached page":   {atCheckout(overriding), "after staff"},
		"hidden cookie": {atCheckout("proxy_hide_header Set-Cookie;"), "cookie is removed"},
		"error page":    {atCheckout("proxy_intercept_errors on; error_page 429 /static/shop.css;"), "429 is replaced"},
		"bypassed page": {with("location /checkout { proxy_pass http://127.0.0.1:8345; }"), "bypasses"},
		"PHP location":  {with(`location ~ \.php$ { proxy_pass http://127.0.0.1:8345; }`), "at /index.php"},
		"changed path": {
			with("location /checkout { proxy_pass http://ticketing_gates/pay; } location /pay { return 404; }"), `on to "/pay"`,
		},
		"removed cookie": {with(`proxy_set_header Cookie "";`), "removed from requests"},
		"rate limit":     {with("limit_req zone=few burst=40 nodelay;").edited("limit_req_dry_run on;", ""), "quick requests"},
		"location's error page": {
			forwardAuthFronts["nginx"].edited("satisfy all;", "satisfy all; error_page 404 /404.html;"), "Move error_page",
		},
		"gates without a shop": {withoutShop, "has no shop"},
		"short timeout": {
			forwardAuthFronts["caddy"].edited("response_header_timeout 35s", "response_header_timeout 2s"), "wait 30 s",
		},
	}, func(t *testing.T, c fault) {
		report := startCheckedSale(t, c.front).checkOwnFront(t, shortPoll)
		gatetest.Equal(t, "a failure says "+c.says, hasFinding(report, sitecheck.Fail, c.says), true)
	})
}

// One member is left, which still knows the semaphore.
func TestSiteCheckFailsWithoutALeaderAndAShop(t *testing.T) {
	sideBySide(t, map[string]front{"in front": nginxInFront, "forward-auth": forwardAuthFronts["nginx"]}, func(t *testing.T, f front) {
		s := startSite(t, f, 3, freeAddress(t), "--staff", writeStaff(t))
		for _, node := range s.servers.Members[1:] {
			node.Kill()
		}
		await(t, "no leader", func() bool { return s.servers.Leader() == nil })

		report := runSiteCheck(t, "http://"+s.front, sitecheck.Options{LongPoll: shortPoll})
		for _, text := range []string{"no leader", "staff get status 502"} {
			gatetest.Equal(t, "a failure says "+text, hasFinding(report, sitecheck.Fail, text), true)
		}
	})
}

// The outer nginx takes an upstream out for an hour after one timeout, and then tries the other.
func TestSiteCheckMarksNoGateAsDown(t *testing.T) {
	const outer = `
		upstream next { server %s fail_timeout=1h; server %s fail_timeout=1h; }
		server {
			listen %s;
			location / { proxy_pass http://next; proxy_http_version 1.1; proxy_read_timeout 8s; }
		}`
	type tiers struct {
		inner      front
		skipsInner bool
	}
	cases := map[string]tiers{"gates": {inner: nginxInFront, skipsInner: true}}
	for name, f := range reservedFronts {
		cases[name] = tiers{inner: f}
	}
	sideBySide(t, cases, func(t *testing.T, c tiers) {
		s := startCheckedSale(t, c.inner)
		upstreams := []string{s.front, s.front}
		if c.skipsInner {
			upstreams = s.gates
		}
		s.front = freeAddress(t)
		nginx := runNginx(t, lookPath(t, "nginx"), fmt.Sprintf(outer, upstreams[0], upstreams[1], s.front))
		awaitGate(t, nginx, s.front)

		report := s.checkOwnFront(t, 0)
		gatetest.Equal(t, "health afterwards", s.call(t, http.MethodGet, "/.gate/health").Status, http.StatusOK)
		gatetest.Equal(t, "the timeout is found", hasFinding(report, sitecheck.Fail, "wait 30 s"), true)
	})
}
