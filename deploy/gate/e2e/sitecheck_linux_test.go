package e2e

import (
	"crypto/x509"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/sitecheck"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// checkThroughCDN runs the site check through a CDN that ends TLS, and passes on a buyer's headers.
func (s *sale) checkThroughCDN(t *testing.T) sitecheck.Report {
	const buyer = "203.0.113.9"
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(edgeAddress)}}
	cdn := httptest.NewTLSServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: dialer.DialContext},
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", s.front
			p.Out.Header = p.In.Header.Clone()
			p.Out.Header.Set("X-Forwarded-For", strings.Join(append(p.In.Header.Values("X-Forwarded-For"), buyer), ", "))
			p.Out.Header.Set("X-Forwarded-Proto", "https")
		},
	})
	t.Cleanup(cdn.Close)
	roots := x509.NewCertPool()
	roots.AddCert(cdn.Certificate())
	return s.checkSite(t, cdn.URL, sitecheck.Options{Address: netip.MustParseAddr(buyer), RootCAs: roots, LongPoll: shortPoll})
}

func TestSiteCheckPassesAPausedDoorBehindACDN(t *testing.T) {
	sideBySide(t, advisedFronts(), func(t *testing.T, f front) {
		s := startCheckedSale(t, behindCDN(t, f), "--trusted-proxies", edgeAddress)
		env := []string{"TICKETING_ADMIN_TOKEN=" + adminToken}
		output(t, env, program(t, buildCLI), "semaphore", "pause", "door", "--admin", s.leader().Admin)
		s.wantCleanReport(t, s.checkThroughCDN(t))
	})
}

func TestSiteCheckFailsAnUntrustedCDN(t *testing.T) {
	sideBySide(t, reservedFronts, func(t *testing.T, f front) {
		report := startCheckedSale(t, f).checkThroughCDN(t)
		for _, text := range []string{"sees " + edgeAddress, "sees http,"} {
			gatetest.Equal(t, "a failure says "+text, hasFinding(report, sitecheck.Fail, text), true)
		}
	})
}

func TestSiteCheckPassesBehindBasicAuth(t *testing.T) {
	fronts := maps.Clone(nginxFronts)
	fronts["include"] = nginxInclude
	exemption := strings.Replace(printed(t, "SITE-CHECK.md", "nginx", "geo "), "203.0.113.9", "127.0.0.1", 1)
	login := "auth_basic $realm; auth_basic_user_file " + write(t, t.TempDir(), "users", "") + ";"
	sideBySide(t, fronts, func(t *testing.T, f front) {
		s := startCheckedSale(t, inNginxSite(f, exemption, login))
		s.wantCleanReport(t, s.checkOwnFront(t, shortPoll))

		// This CDN is not trusted, so it stands for any other machine.
		report := s.checkThroughCDN(t)
		isAdvised := hasFinding(report, sitecheck.Fail, "#behind-a-login") || hasFinding(report, sitecheck.Warn, "#behind-a-login")
		gatetest.Equal(t, "others must still log in", isAdvised, true)
	})
}
