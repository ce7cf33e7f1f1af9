package settings

import (
	"cmp"
	"crypto/x509"
	"os"
	"path/filepath"
	"runtime"
)

// Where Linux distributions keep their trusted roots, unless SSL_CERT_FILE and SSL_CERT_DIR say otherwise.
var (
	rootBundles = []string{
		"/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
		"/etc/ssl/cert.pem",
	}
	rootDirectories = "/etc/ssl/certs:/etc/pki/tls/certs"
)

// hostRootPaths returns the bundle and the directories that hold the host's roots. macOS has none,
// because the system verifies chains there, with its current roots.
func hostRootPaths() []string {
	if runtime.GOOS != "linux" {
		return nil
	}
	paths := filepath.SplitList(cmp.Or(os.Getenv("SSL_CERT_DIR"), rootDirectories))
	if bundle := os.Getenv("SSL_CERT_FILE"); bundle != "" {
		return append(paths, bundle)
	}
	for _, bundle := range rootBundles {
		if _, err := os.Stat(bundle); err == nil {
			return append(paths, bundle)
		}
	}
	return paths
}

// readHostRoots returns the roots of package x509, which reads them only once, and any that were installed later.
func readHostRoots() *x509.CertPool {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	for _, path := range hostRootPaths() {
		addRoots(roots, path)
		entries, _ := os.ReadDir(path) // a bundle has none
		for _, entry := range entries {
			addRoots(roots, filepath.Join(path, entry.Name()))
		}
	}
	return roots
}

// addRoots adds the certificates of a file, if path names a readable one.
func addRoots(roots *x509.CertPool, path string) {
	if content, err := os.ReadFile(path); err == nil {
		roots.AppendCertsFromPEM(content)
	}
}
