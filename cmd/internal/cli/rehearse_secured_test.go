package cli

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestTheLockDrillReadsMetricsWithTLSAndTheAdminToken(t *testing.T) {
	dir, issuer := t.TempDir(), authority.New()
	certificate, key := issuer.Files("node")
	for name, content := range map[string][]byte{"tls.crt": certificate, "tls.key": key, "ca.crt": issuer.File()} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ports, err := daemon.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	server, admin := daemon.Loopback(ports[0].Client), daemon.Loopback(ports[0].Admin)
	node, err := daemon.Start(daemon.Options{Bin: productPath(t), Env: []string{
		"BIND=" + server, "ADMIN_BIND=" + admin, daemon.InMemory, "TLS_CERT=" + dir + "/tls.crt", "TLS_KEY=" + dir + "/tls.key",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Kill()
	eventually(t, "the node is ready", realtime.Hang, func() bool {
		code, _, _ := console{}.run("status", "--admin", admin)
		return code == exitGood
	})

	// On loopback, a node serves its metrics without TLS or a token. This proxy demands both, as a remote node does.
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: admin})
	remote := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer the-admin-token" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		relay.ServeHTTP(w, r)
	}))
	remote.TLS = &tls.Config{Certificates: []tls.Certificate{issuer.Pair("node")}}
	remote.StartTLS()
	defer remote.Close()

	for name, c := range map[string]struct {
		admin string
		env   console
		code  int
		says  string
	}{
		"an address":       {remote.Listener.Addr().String(), console{"TICKETING_ADMIN_TOKEN": "the-admin-token"}, exitGood, ""},
		"a URL":            {remote.URL, console{"TICKETING_ADMIN_TOKEN": "the-admin-token"}, exitGood, ""},
		"no token":         {remote.URL, console{}, exitUsage, "401"},
		"an unneeded file": {admin, console{"ADMIN_TOKEN_FILE": dir + "/missing"}, exitGood, "sends no admin token"},
	} {
		c.env["TICKETING_TLS"] = dir + "/ca.crt"
		code, _, errs := c.env.run("drill", "--servers", server, "--admin", c.admin, "--buyers", "20", "--connections", "2", "--die", "0", "--arrive", "burst")
		if code != c.code || !strings.Contains(errs, c.says) {
			t.Errorf("%s: exit code %d, want %d and %q: %s", name, code, c.code, c.says, errs)
		}
	}
}
