package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/gate/gatetest"
)

// withVarnish puts the Varnish of docs/CDN.md before f.
func withVarnish(f front) front {
	cached := f
	cached.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		varnish, public := lookPath(t, "varnishd"), a.front
		a.front = freeAddress(t)
		awaitGate(t, f.start(t, program, a), a.front)
		dir := t.TempDir()
		backend := fmt.Sprintf("vcl 4.1;\nbackend proxy { .host = %q; }\n", a.front)
		rules := write(t, dir, "default.vcl", backend+printed(t, "CDN.md", "vcl", "vcl_recv"))
		return startWorkers(t, nil, varnish, "-j", "none", "-F", "-T", "none", "-l", "2m", "-n", dir, "-a", public, "-f", rules)
	}
	return cached
}

func TestCachesKeepAssetsAndNoPages(t *testing.T) {
	assets := printed(t, "CDN.md", "nginx", "proxy_cache")
	for name, f := range map[string]front{
		"varnish":               withVarnish(nginxInFront),
		"varnish, forward-auth": withVarnish(forwardAuthFronts["nginx"]),
		"nginx":                 inNginxSite(nginxInFront, "", assets),
		"nginx, reserved":       inNginxSite(reservedFronts["reserved nginx"], "", assets),
		"nginx, forward-auth":   inNginxSite(forwardAuthFronts["nginx"], "", "proxy_cache assets;"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSale(t, f, "--done", gatetest.Done, "--staff", writeStaff(t))
			s.checkAssetIsCached(t)
			s.passGuideChecks(t)
			s.checkStreams(t)
			s.checkRefusedAsset(t)
			if strings.HasPrefix(name, "varnish") {
				s.checkRefusedUpgrade(t)
			}
			s.order(t)
		})
	}
}

func (s *sale) checkAssetIsCached(t *testing.T) {
	s.inside.Send(http.MethodGet, "/static/shop.css")
	s.shielded(t, func() {
		for _, b := range []*gatetest.Browser{&s.inside, &s.waiting, s.stranger(t)} {
			if got := b.Send(http.MethodGet, "/static/shop.css"); got.Status != http.StatusOK || gateCookie(got) != "" {
				t.Errorf("an asset: %+v", got)
			}
		}
	})
}

// checkRefusedAsset asks for a path that a cache could take for an asset, and the gate does not.
func (s *sale) checkRefusedAsset(t *testing.T) {
	if got := s.waiting.Send(http.MethodGet, "/static/..;/checkout"); got.Status != http.StatusTooManyRequests {
		t.Errorf("a protected path among the assets: %+v", got)
	}
	s.awaitPlace(t)
	gatetest.Equal(t, "for an admitted buyer", s.inside.Visit("/static/a.css;v=1").Status, http.StatusOK)
}

// checkRefusedUpgrade wants the pipe closed, since its next request would come from a trusted address.
func (s *sale) checkRefusedUpgrade(t *testing.T) {
	conn := s.connect(t).conn
	fmt.Fprint(conn, "GET /.gate/texts HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(t, err)
	defer response.Body.Close()
	gatetest.Equal(t, "the connection ends", response.Close, true)
}

const staffCode = "T3WB-X7ZC-4DMK-9NAH"

func writeStaff(t *testing.T) (path string) {
	return write(t, t.TempDir(), "staff.csv", "code,name\n"+staffCode+",tester\n")
}

// runGuideChecks runs the check for caches of docs/GATE.md.
func (s *sale) runGuideChecks(t *testing.T) string {
	lookPath(t, "curl")
	script := strings.ReplaceAll(printed(t, "GATE.md", "sh", "stranger"), "127.0.0.1:8080", s.front)
	return string(output(t, nil, "sh", "-c", `cd "$(dirname "$0")" && `+script, writeStaff(t)))
}

func (s *sale) passGuideChecks(t *testing.T) {
	if got := s.runGuideChecks(t); got != printed(t, "GATE.md", "text", "stranger") {
		t.Errorf("the guide's checks print:\n%s", got)
	}
}

// Operators still have copies of the file of 1.10.0, in which a cache answers the gate's check.
func TestTheGuideRevealsACachedCheck(t *testing.T) {
	t.Parallel()
	old := forwardAuthFronts["nginx"]
	old.release = "de9a2840"
	for _, cache := range []string{
		"proxy_cache_key $scheme$host$request_uri;",
		"proxy_ignore_headers Cache-Control; proxy_cache_valid 200 5m;",
	} {
		s := startEmptySale(t, inNginxSite(old, "", "proxy_cache assets;"+cache), "--staff", writeStaff(t))
		s.control(`{"capacity": 0}`)
		if got := s.runGuideChecks(t); got != "staff: 200\nstranger: 200\norder: 200\n" {
			t.Errorf("with %s, the guide's checks print:\n%s", cache, got)
		}
	}
}
