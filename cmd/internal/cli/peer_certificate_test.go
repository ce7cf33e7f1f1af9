package cli

import (
	"crypto/tls"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestMembersNamesAnExpiredCertificate(t *testing.T) {
	ca := authority.New()
	valid, expired := time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "pem")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for whose, until := range map[string]struct{ node, operator time.Time }{"node": {expired, valid}, "operator": {valid, expired}} {
		pair, err := tls.X509KeyPair(ca.FilesUntil("node", until.node))
		if err != nil {
			t.Fatal(err)
		}
		node, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
			Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Roots(),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		go func() { // ends when the command hangs up, or with the listener
			if conn, err := node.Accept(); err == nil {
				_ = conn.(*tls.Conn).Handshake()
				_, _ = io.Copy(io.Discard, conn.(*tls.Conn).NetConn())
				_ = conn.Close()
			}
		}()
		cert, key := ca.FilesUntil("operator", until.operator)
		env := console{"PEER_TLS_CERT": file(cert), "PEER_TLS_KEY": file(key), "PEER_TLS_CA": file(ca.File())}
		code, _, errs := env.run("members", "--peer", node.Addr().String())
		if code != exitBad || !strings.Contains(errs, "expired") || !strings.Contains(errs, "check PEER_TLS_CERT") {
			t.Errorf("the %s's has expired: exit code %d, %q", whose, code, errs)
		}
	}
}

func TestPlainCommandsMentionTLSToAPeerThatUsesIt(t *testing.T) {
	node := httptest.NewTLSServer(nil)
	defer node.Close()
	for _, command := range []string{"init", "members"} {
		code, _, errs := console{}.run(command, "--peer", node.Listener.Addr().String())
		if code != exitBad || !strings.Contains(errs, "set PEER_TLS_CERT") {
			t.Errorf("%s: exit code %d, %q", command, code, errs)
		}
	}
}
