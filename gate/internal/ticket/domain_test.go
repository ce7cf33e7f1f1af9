package ticket

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestCookieDomainsAreThoseThatBrowsersAccept(t *testing.T) {
	for text, name := range map[string]string{
		" .Shop.Example ": "shop.example", "example.com.": "example.com", "shop.co.uk": "shop.co.uk", "shop.localhost": "shop.localhost",
		"Bücher.example": "xn--bcher-kva.example", "xn--bcher-kva.example": "xn--bcher-kva.example", "straße.de": "xn--strae-oqa.de",
		".例え。jp": "xn--r8jz45g.jp", "ab--cd.example": "ab--cd.example", "shop.github.io": "shop.github.io",
	} {
		got, err := parseCookieDomain(text)
		gatetest.Must(t, err)
		gatetest.Equal(t, text, got, name)
	}
	for problem, texts := range map[string][]string{
		"public suffix": {"co.uk", ".CO.UK.", "com.au", "github.io", "herokuapp.com", "公司.cn", "any.ck"},
		"domain name":   {" ", ".", "com", "..com", "co.uk..", "localhost", "127.0.0.1", "::1", "*.example.com", "example.com:443", "a..com", "a.com; Secure", "\xff.com"},
	} {
		for _, text := range texts {
			if _, err := parseCookieDomain(text); err == nil || !strings.Contains(err.Error(), problem) {
				t.Errorf("%q: got %v, want %q", text, err, problem)
			}
		}
	}
}

func TestNoPublicSuffixIsAdvisedOrCrossed(t *testing.T) {
	gatetest.Equal(t, "advice under a suffix", SharedDomain("shop.co.uk", "payments.co.uk"), "")
	gatetest.Equal(t, "advice at a hosting service", SharedDomain("shop.herokuapp.com", "payments.herokuapp.com"), "")
	gatetest.Equal(t, "advice for siblings", SharedDomain("www.shop.co.uk", "pay.shop.co.uk"), "shop.co.uk")
	gatetest.Equal(t, "a host beyond a suffix is covered", (&Signer{domain: "amazonaws.com"}).Covers("shop.s3.amazonaws.com"), false)
}
