package conformance

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// theAuthority issues the certificates of all tests.
var theAuthority = sync.OnceValue(authority.New)

// writePair puts a fresh pair into dir and returns the two settings for it.
func writePair(t testing.TB, dir, name string) []string {
	t.Helper()
	cert, key := theAuthority().Files(name)
	replace(t, filepath.Join(dir, "cert.pem"), cert)
	replace(t, filepath.Join(dir, "key.pem"), key)
	return []string{"TLS_CERT=" + filepath.Join(dir, "cert.pem"), "TLS_KEY=" + filepath.Join(dir, "key.pem")}
}

// replace writes a file so that nobody sees a part of it.
func replace(t testing.TB, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// commonPair is the pair of the common server. The caller has shared's lock.
func commonPair(t testing.TB) []string {
	t.Helper()
	dir := filepath.Join(sharedDir(t), "tls")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	return writePair(t, dir, "common")
}

// trust is what a client that knows the authority checks.
func trust() *tls.Config {
	return &tls.Config{RootCAs: theAuthority().Roots(), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}
}
