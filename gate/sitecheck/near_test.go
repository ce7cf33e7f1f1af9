package sitecheck

import (
	"net/url"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoSimilarHostOrPortPassesForTheSite(t *testing.T) {
	const host = "shop.example"
	seeds.OnlyInAnyCase(t, "the host", host, func(other string) bool { return sameHost(other, host) }, host+".")
	seeds.OnlyInAnyCase(t, "the page's host", host, func(other string) bool { return sameHost(host, other) }, host+".")
	seeds.Only(t, "loopback", "localhost", func(name string) bool { return isLoopback(&url.URL{Host: name}) }, "localhost:1")
	for _, port := range []string{"8", "800", "8080", "44", "4430", "8443"} {
		if got := unusualPort(&url.URL{Host: host + ":" + port}); got != port {
			t.Errorf("port %s counts as %q", port, got)
		}
	}
}
