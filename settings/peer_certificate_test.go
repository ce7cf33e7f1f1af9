package settings

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/settings/authority"
)

// certifiedMember is a cluster member with mutual TLS, whose first certificate works.
type certifiedMember struct {
	Settings
	t *testing.T
}

func newCertifiedMember(t *testing.T) *certifiedMember {
	dir := t.TempDir()
	m := &certifiedMember{t: t, Settings: Settings{
		Advertise: "127.0.0.1:5225", Cluster: []string{"127.0.0.1:5225", "127.0.0.2:5225", "127.0.0.3:5225"},
		PeerTLSCert: filepath.Join(dir, "cert"), PeerTLSKey: filepath.Join(dir, "key"), PeerTLSCA: filepath.Join(dir, "ca"),
	}}
	put(t, m.PeerTLSCA, authority.NewUntil(time.Now().Add(90*oneDay)).File())
	m.issue(func(*x509.Certificate) {})
	return m
}

func (m *certifiedMember) issue(edit func(*x509.Certificate)) {
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-oneDay), NotAfter: time.Now().Add(30 * oneDay), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	edit(template)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		m.t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		m.t.Fatal(err)
	}
	put(m.t, m.PeerTLSCert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	put(m.t, m.PeerTLSKey, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}))
}

func (m *certifiedMember) start() (*Certificates, *syncBuffer) {
	log := new(syncBuffer)
	certs, err := NewCertificates(m.PeerCertificates(), slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		m.t.Fatal(err)
	}
	return certs, log
}

func onlyFor(usage x509.ExtKeyUsage) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{usage} }
}

func TestUnusablePeerCertificateIsNamedAndNotReloaded(t *testing.T) {
	for cause, edit := range map[string]func(*x509.Certificate){
		"lacks clientAuth": onlyFor(x509.ExtKeyUsageServerAuth),
		"lacks serverAuth": onlyFor(x509.ExtKeyUsageClientAuth),
		"expired at":       func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) },
		"not valid before": func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) },
		"host, 127.0.0.1":  func(c *x509.Certificate) { c.IPAddresses[0] = net.IPv4(127, 0, 0, 9) },
	} {
		m := newCertifiedMember(t)
		certs, log := m.start()
		if err := m.CheckPeerCertificate(); err != nil || log.String() != "" {
			t.Fatalf("a good certificate: %v, logged %q", err, log.String())
		}
		good := certs.now.Load()
		m.issue(edit)
		certs.Reload()
		if certs.now.Load() != good || !strings.Contains(log.String(), cause) || strings.Contains(log.String(), "reloaded") {
			t.Errorf("%s: the reload logged %q", cause, log.String())
		}
		if err := m.CheckPeerCertificate(); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: the check returned %v", cause, err)
		}
		certs, log = m.start()
		if !strings.Contains(log.String(), cause) {
			t.Errorf("%s: the start logged %q", cause, log.String())
		}
		bad := certs.now.Load()
		certs.Reload()
		if certs.now.Load() == bad {
			t.Errorf("%s: an unusable certificate was kept", cause)
		}
	}
}

func TestServerAuthSufficesWithoutMutualTLS(t *testing.T) {
	m := newCertifiedMember(t)
	m.PeerTLSCA = ""
	m.issue(onlyFor(x509.ExtKeyUsageServerAuth))
	if err := m.CheckPeerCertificate(); err != nil {
		t.Error(err)
	}
}

func TestEarlyPeerCertificateIsLoadedOnceItIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newCertifiedMember(t)
		certs, log := m.start()
		m.issue(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) })
		certs.Reload()
		for second := 1; second <= 70; second++ {
			<-time.After(time.Second)
			certs.poll()
			if reloaded := strings.Contains(log.String(), "reloaded"); reloaded != (second > 60) {
				t.Fatalf("after %d s:\n%s", second, log.String())
			}
		}
		if strings.Count(log.String(), "\n") != 2 {
			t.Errorf("want one warning and one reload:\n%s", log.String())
		}
	})
}
