package operator

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLivenessNeedsNoTrustedCertificate(t *testing.T) {
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("an unverified node got %s with %q", r.URL, r.Header.Get("Authorization"))
	}))
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	defer node.Close()
	env := console{"ADMIN_BIND": node.Listener.Addr().String(), "ADMIN_TOKEN": "an-admin-token-for-tests"}
	env.must(t, "", "status --live", exitGood, "the node responds")
	env.must(t, "", "status", exitBad, "certificate")
	env["ADMIN_BIND"] = "127.0.0.1:1"
	env.must(t, "", "status --live", exitBad, "cannot connect")
}
