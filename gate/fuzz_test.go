package gate

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// FuzzClientNetwork checks that nothing which a client puts before its proxy's entry changes its address.
func FuzzClientNetwork(f *testing.F) {
	f.Add("10.0.0.1, [::1]:80,,unknown")
	e := &entrance{}
	f.Fuzz(func(t *testing.T, forged string) {
		r := httptest.NewRequest("GET", "/", nil)
		r.RemoteAddr = "10.0.0.2:1"
		r.Header.Set("X-Forwarded-For", forged+", 203.0.113.9")
		equal(t, "network", (&request{entrance: e, r: r}).clientNetwork().String(), "203.0.113.9/32")
	})
}

func FuzzRedirects(f *testing.F) {
	for _, target := range []string{"//gig/", `/\gig/`, "/\t/host", "http://host/static/", "/x?/static/", "*"} {
		f.Add(target)
	}
	f.Fuzz(func(t *testing.T, target string) {
		equal(t, "fits in a header", fitsInHeader(via(enterRoute, target)) && fitsInHeader(shorten(target, localURI)), true)
		local := localURI(target)
		asBrowsersRead := strings.NewReplacer(`\`, "/", "\t", "", "\r", "", "\n", "").Replace(local)
		equal(t, "is local: "+local, strings.HasPrefix(asBrowsersRead, "/") && !strings.HasPrefix(asBrowsersRead, "//"), true)
	})
}
