package gate

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOnlyARedirectToTheSameHTTPSPageSuggestsALoop(t *testing.T) {
	const page = "https://shop.test/gig?seat=1"
	for _, c := range []struct {
		name, method, proto, location, cookie string
		status                                int
		want                                  bool
	}{
		{"the same page", "GET", "https", page, "", 302, true},
		{"with its port", "GET", "https", "https://SHOP.test:443/gig?seat=1", "", 301, true},
		{"permanent, with a cookie", "GET", "https", page, "a=b", 301, true},
		{"a test of cookies", "GET", "https", page, "a=b", 302, false},
		{"a buyer without TLS", "GET", "http", page, "", 301, false},
		{"after a form", "POST", "https", page, "", 303, false},
		{"another page", "GET", "https", "https://shop.test/gig", "", 301, false},
		{"another name", "GET", "https", "https://www.shop.test/gig?seat=1", "", 301, false},
		{"a path", "GET", "https", "/gig?seat=1", "", 302, false},
		{"no target", "GET", "https", "", "", 304, false},
	} {
		r := httptest.NewRequest(c.method, "http://shop.test/gig?seat=1", nil)
		r.Header.Set("X-Forwarded-Proto", c.proto)
		response := &http.Response{StatusCode: c.status, Request: r, Header: http.Header{"Location": {c.location}, "Set-Cookie": {c.cookie}}}
		equal(t, c.name, demandsHTTPS(r, response), c.want)
	}
}

func TestAShopsBadCertificateNamesItsCure(t *testing.T) {
	for cure, cause := range map[string]error{
		"renew the shop's certificate": x509.CertificateInvalidError{Reason: x509.Expired},
		"as --shop-host":               x509.HostnameError{Certificate: &x509.Certificate{}, Host: "198.51.100.10"},
	} {
		explained := new(shop).explain(&tls.CertificateVerificationError{Err: cause})
		equal(t, explained.Error(), strings.Contains(explained.Error(), cure), true)
	}
}
