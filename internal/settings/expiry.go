package settings

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"time"
)

const (
	expiryNotice = 7 * 24 * time.Hour // how long before an expiry the log warns, as deploy/alerts.yml does
	expiryRepeat = time.Hour          // between two log lines about one file
)

// Expiry says until when the certificates in one file are usable.
type Expiry struct {
	Setting  string // such as PEER_TLS_CERT
	File     string
	NotAfter time.Time
}

// Expiries returns the expiry of the certificate chain in use, and that of the CA if there is one. The caller must not change it.
func (c *Certificates) Expiries() []Expiry { return c.now.Load().expiries }

// expiries takes the earliest expiry in the chain, up to the first certificate that the CA file vouches for; a cross-signed one beyond
// it is never used. Of the CA file it takes the authority that issued the chain, because during a rotation the file also lists one
// that is no longer needed, or not yet.
func (f CertificateFiles) expiries(pair *tls.Certificate, authorities []byte) []Expiry {
	top := pair.Leaf
	chain := Expiry{f.setting + "_CERT", f.Cert, top.NotAfter}
	for _, der := range pair.Certificate[1:] {
		if _, trusted := issuerExpiry(top, authorities); trusted {
			break
		}
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			continue // handshakes report it
		}
		top = cert
		if cert.NotAfter.Before(chain.NotAfter) {
			chain.NotAfter = cert.NotAfter
		}
	}
	if f.CA == "" {
		return []Expiry{chain}
	}
	ofCA, _ := issuerExpiry(top, authorities)
	return []Expiry{chain, {f.setting + "_CA", f.CA, ofCA}}
}

// issuerExpiry returns the latest expiry among the authorities that issued cert or, if none did, among all.
func issuerExpiry(cert *x509.Certificate, authorities []byte) (_ time.Time, found bool) {
	var ofIssuers, ofAll time.Time
	for block, rest := pem.Decode(authorities); block != nil; block, rest = pem.Decode(rest) {
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue // as the certificate pool does
		}
		if ca.NotAfter.After(ofAll) {
			ofAll = ca.NotAfter
		}
		issued := bytes.Equal(cert.RawIssuer, ca.RawSubject) && cert.CheckSignatureFrom(ca) == nil
		if issued && ca.NotAfter.After(ofIssuers) {
			ofIssuers = ca.NotAfter
		}
	}
	if ofIssuers.IsZero() {
		return ofAll, false
	}
	return ofIssuers, true
}

// warnOfExpiry logs each file that expires soon or has expired: when it is loaded, when it expires, and every expiryRepeat.
// It requires c.mu.
func (c *Certificates) warnOfExpiry(now time.Time) {
	for i, e := range c.Expiries() {
		last := c.mu.warned[i]
		expired := now.After(e.NotAfter)
		justExpired := expired && !last.After(e.NotAfter)
		due := justExpired || now.Sub(last) >= expiryRepeat
		if !due || e.NotAfter.Sub(now) > expiryNotice {
			continue
		}
		c.mu.warned[i] = now
		message := "certificate expires soon"
		if expired {
			message = "certificate has expired"
		}
		c.log.Warn(message, "file", e.File, "not_after", e.NotAfter, "setting", e.Setting)
	}
}
