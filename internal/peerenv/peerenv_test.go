package peerenv

import (
	"crypto/tls"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestACommandVerifiesItsPeer(t *testing.T) {
	ca, dir := authority.New(), t.TempDir()
	cert, key := ca.Files("operator")
	for name, content := range map[string][]byte{"cert": cert, "key": key, "own": ca.File(), "other": authority.New().File()} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	peer := httptest.NewUnstartedServer(nil)
	peer.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair("member")}}
	peer.Config.ErrorLog = log.New(io.Discard, "", 0)
	peer.StartTLS()
	defer peer.Close()

	for _, files := range []map[string]string{
		{"PEER_TLS_CA": "own"},
		{"PEER_TLS_CA": "other"},
		{"PEER_TLS_CERT": "cert", "PEER_TLS_KEY": "key"},
		{"PEER_TLS_CERT": "cert", "PEER_TLS_KEY": "key", "PEER_TLS_CA": "other"},
	} {
		admin, err := Admin(func(name string) string {
			if files[name] == "" {
				return ""
			}
			return filepath.Join(dir, files[name])
		}, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := tls.Dial("tcp", peer.Listener.Addr().String(), admin.TLS)
		if err == nil {
			conn.Close()
		}
		if admin.TLS == nil || peers.RejectedCertificate(err) == (files["PEER_TLS_CA"] == "own") {
			t.Errorf("%v: %v", files, err)
		}
	}
}
