package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// withVarnish puts the Varnish of docs/CDN.md before f.
func withVarnish(f front) front {
	cached := f
	cached.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		public := a.front
		a.front = freeAddress(t)
		awaitGate(t, f.start(t, program, a), a.front)
		return startVarnish(t, public, a.front)
	}
	return cached
}

func startVarnish(t *testing.T, public, origin string) *daemon.Process {
	varnish, dir := lookPath(t, "varnishd"), t.TempDir()
	backend := fmt.Sprintf("vcl 4.1;\nbackend proxy { .host = %q; }\n", origin)
	rules := write(t, dir, "default.vcl", backend+printed(t, "CDN.md", "vcl", "vcl_recv"))
	return startWorkers(t, nil, varnish, "-j", "none", "-F", "-T", "none", "-l", "2m", "-n", dir, "-a", public, "-f", rules)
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
			s.checkStrangerAfterStaff(t)
			s.checkStreams(t)
			s.checkRefusedAsset(t)
			if strings.HasPrefix(name, "varnish") {
				s.checkRefusedUpgrade(t)
			}
			s.order(t)
		})
	}
}

// Varnish connects straight to a gate here, since a proxy would answer for a gate that dies.
func TestVarnishRepeatsNoOrderWithoutABody(t *testing.T) {
	t.Parallel()
	direct := front{program: "varnishd", balancesOnly: true}
	direct.start = func(t *testing.T, _ string, a addresses) *daemon.Process {
		return startVarnish(t, a.front, a.gates[0])
	}
	s := startStalledSale(t, direct)
	const tries = 4
	for range tries {
		s.checkPayingBuyers(t) // would leave idle connections
		got := s.inside.Send(http.MethodPost, "/order", "Test-Relay: drop")
		gatetest.Equal(t, "the status", got.Status, http.StatusServiceUnavailable)
	}
	gatetest.Equal(t, "orders", len(s.standIn.Orders()), tries)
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

// checkStrangerAfterStaff wants no cache to serve a page, or a passed check, to the next client.
func (s *sale) checkStrangerAfterStaff(t *testing.T) {
	staff := s.stranger(t)
	staff.SendCode(staffCode)
	gatetest.Equal(t, "staff", staff.Visit("/").Status, http.StatusOK)
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		gatetest.Equal(t, "a stranger's "+method, s.call(t, method, "/").Status, http.StatusTooManyRequests)
	}
}
