package e2e

import (
	"net/http"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// The edit makes the rare mistake of an older Caddy happen at every check.
func TestCaddyPassesNoRequestWhoseCheckHasReachedTheShop(t *testing.T) {
	t.Parallel()
	f := forwardAuthFronts["caddy"].edited("forward_auth {\n\t\t\t\timport gates", "forward_auth 127.0.0.1:8345 {")
	s := startEmptySale(t, f)
	stranger := gatetest.Browser{T: t, URL: "http://" + s.front}
	gatetest.Equal(t, "a page", stranger.Send(http.MethodGet, "/").Status, http.StatusServiceUnavailable)
	for _, forged := range []string{"Ticketing-Entry: staff", "Ticketing-Gate: open", "Ticketing-Gate: private"} {
		got := stranger.Send(http.MethodGet, "/", forged)
		gatetest.Equal(t, "a page with "+forged, got.Status, http.StatusServiceUnavailable)
	}
}
