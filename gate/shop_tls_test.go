package gate

import (
	"crypto/tls"
	"io"
	"log"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestAShopGetsNoRequestUnlessItsCertificateIsValid(t *testing.T) {
	ca := authority.New()
	valid, expired := time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	for name, c := range map[string]struct {
		issuer *authority.Authority
		until  time.Time
		host   string
		status int
	}{
		"valid":                        {ca, valid, "", 200},
		"valid for --shop-host":        {ca, valid, "shop.test", 200},
		"not for --shop-host":          {ca, valid, "other.test", 502},
		"expired":                      {ca, expired, "", 502},
		"another CA":                   {authority.New(), valid, "", 502},
		"another CA, with --shop-host": {authority.New(), valid, "shop.test", 502},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			pair, err := tls.X509KeyPair(c.issuer.FilesFor("shop", c.until, "shop.test"))
			must(t, err)
			shop := httptest.NewUnstartedServer(s.shop)
			shop.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
			shop.Config.ErrorLog = log.New(io.Discard, "", 0)
			shop.StartTLS()
			defer shop.Close()
			s.prepare = func(g *Gate) { g.shop.transport.TLSClientConfig.RootCAs = ca.Roots() }
			g := s.gate(func(cfg *Config) { cfg.Shop, cfg.ShopHost = shop.URL, c.host })

			want(t, g.browser().Send("GET", "/static/shop.css"), c.status)
			if c.status != 200 {
				s.wantShopUntouched()
				s.wantLog("failed to verify certificate", 1)
			}
		})
	}
}
