// Package authority is for tests and drills alone: it issues certificates for 127.0.0.1, as an operator's own authority does.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"time"
)

// Authority signs certificates that are good for an hour. Any goroutine may use it.
type Authority struct {
	own tls.Certificate
}

// New makes an authority that nobody trusts yet.
func New() *Authority { return NewUntil(time.Now().Add(time.Hour)) }

// NewUntil is New for an authority that expires at notAfter.
func NewUntil(notAfter time.Time) *Authority {
	return &Authority{sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotAfter: notAfter,
	}, nil)}
}

// Pair is a new certificate with its key, for a server and for a client, whose common name is name.
func (a *Authority) Pair(name string) tls.Certificate {
	return a.pairUntil(name, time.Now().Add(time.Hour))
}

func (a *Authority) pairUntil(name string, notAfter time.Time, hosts ...string) tls.Certificate {
	addresses, names := []net.IP{net.IPv4(127, 0, 0, 1)}, []string(nil)
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			addresses = append(addresses, ip)
		} else {
			names = append(names, host)
		}
	}
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IPAddresses: addresses, DNSNames: names,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, NotAfter: notAfter,
	}, &a.own)
}

// Files is Pair as the contents of two files.
func (a *Authority) Files(name string) (cert, key []byte) {
	return a.FilesUntil(name, time.Now().Add(time.Hour))
}

// FilesUntil is Files for a certificate that expires at notAfter.
func (a *Authority) FilesUntil(name string, notAfter time.Time) (cert, key []byte) {
	return a.FilesFor(name, notAfter)
}

// FilesFor is FilesUntil for a certificate that also names the given hosts or IP addresses.
func (a *Authority) FilesFor(name string, notAfter time.Time, hosts ...string) (cert, key []byte) {
	pair := a.pairUntil(name, notAfter, hosts...)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		panic(err) // a key of a kind that it does not know
	}
	return inPEM("CERTIFICATE", pair.Certificate[0]), inPEM("PRIVATE KEY", pkcs8)
}

// File is the authority's own certificate, as the content of a file.
func (a *Authority) File() []byte { return inPEM("CERTIFICATE", a.own.Certificate[0]) }

// Roots has whoever uses it trust this authority alone.
func (a *Authority) Roots() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.own.Leaf)
	return pool
}

// sign makes a certificate of c, signed by an authority; nil: by itself.
func sign(c *x509.Certificate, by *tls.Certificate) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err) // no randomness
	}
	c.SerialNumber = big.NewInt(time.Now().UnixNano())
	c.NotBefore = time.Now().Add(-time.Hour)
	parent, signer := c, key
	if by != nil {
		parent, signer = by.Leaf, by.PrivateKey.(*ecdsa.PrivateKey)
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, signer)
	if err != nil {
		panic(err) // a template that contradicts itself
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func inPEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
