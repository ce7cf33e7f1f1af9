package sitecheck

import (
	"strings"
	"testing"
)

// A URI is appended to the origin, so one without its slash would name another host.
func FuzzParsePage(f *testing.F) {
	for _, text := range []string{"HTTPS://shop.test", "http://[::1]:80//a b?c=d e#f%", "http://a@b/", "shop.test/cart", "http://a/%"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		page, err := ParsePage(text)
		if err != nil {
			return
		}
		for _, uri := range []string{marked(page.RequestURI()), decoyBelow(page), echoURI(page)} {
			if !strings.HasPrefix(uri, "/") || strings.ContainsAny(uri, " #\r\n") {
				t.Errorf("%q leads to %q", text, uri)
			}
		}
	})
}
