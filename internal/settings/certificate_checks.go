package settings

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// CertificateWarnings returns a line for each certificate that clients or other members are likely
// to reject now. It assumes that all members trust the same CAs.
func (s *Settings) CertificateWarnings() (warnings []string) {
	used := []CertificateFiles{s.ClientCertificates()}
	if s.Clustered() {
		used = append(used, s.PeerCertificates())
	}
	for _, files := range used {
		if !files.Given() {
			continue
		}
		id, err := files.load()
		if err != nil {
			warnings = append(warnings, err.Error())
			continue
		}
		if fault := files.likelyFault(id, time.Now()); fault != nil {
			warnings = append(warnings, fmt.Sprintf("%s_CERT %s cannot work: %v", files.setting, files.Cert, fault))
		}
	}
	return warnings
}

func (f CertificateFiles) forPeers() bool { return f.peerHost != "" }

func (f CertificateFiles) noun() string {
	if f.forPeers() {
		return "peer certificate"
	}
	return "certificate"
}

// likelyFault returns why the other side is likely to reject id, or nil. It checks the issuer only
// for peers, because a node does not know which CAs its clients trust.
func (f CertificateFiles) likelyFault(id *identity, now time.Time) error {
	fault := f.leafFault(id.pair.Leaf, now)
	if fault == nil && f.forPeers() {
		return id.verifyChain(now)
	}
	return fault
}

// regression returns the check that next fails although current passes it, or nil. Both must have
// the same CAs. A certificate that cannot work is never worth keeping.
func (f CertificateFiles) regression(current, next *identity, now time.Time) error {
	if f.leafFault(current.pair.Leaf, now) != nil {
		return nil
	}
	if fault := f.leafFault(next.pair.Leaf, now); fault != nil {
		return fault
	}
	if dropsAllHosts(current.pair.Leaf, next.pair.Leaf) {
		return fmt.Errorf("it names none of the current certificate's hosts, %q; if that is intended, restart the node to load it",
			hostsOf(current.pair.Leaf))
	}
	fault := next.verifyChain(now)
	if fault == nil {
		return nil
	}
	if current.verifyChain(now) != nil {
		return intermediateRegression(current, next, now)
	}
	if f.forPeers() { // after a restart, the other members would reject it
		return fault
	}
	return fmt.Errorf("%w; if you have moved to another CA, install its root on this host, or restart the node to load it", fault)
}

// dropsAllHosts reports whether no host matches both certificates. It allows a self-signed
// placeholder to give way to a certificate from a CA.
func dropsAllHosts(current, next *x509.Certificate) bool {
	isPlaceholder := isSelfIssued(current) && !isSelfIssued(next)
	if isPlaceholder || len(hostsOf(current)) == 0 {
		return false
	}
	return !coversAny(next, hostsOf(current)) && !coversAny(current, hostsOf(next)) // either may have a wildcard
}

func hostsOf(leaf *x509.Certificate) []string {
	hosts := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

func coversAny(leaf *x509.Certificate, hosts []string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil })
}

func isSelfIssued(cert *x509.Certificate) bool { return bytes.Equal(cert.RawSubject, cert.RawIssuer) }

// intermediateRegression compares two chains whose root this node does not know.
func intermediateRegression(current, next *identity, now time.Time) error {
	before := current.intermediateFor(next.pair.Leaf)
	if before == nil || now.After(before.NotAfter) {
		return nil
	}
	after := next.intermediateFor(next.pair.Leaf)
	if after == nil || now.After(after.NotAfter) {
		return fmt.Errorf("the file lacks a valid intermediate certificate for %q; append it", before.Subject)
	}
	return nil
}

// intermediates returns the certificates that follow the leaf in its file.
func (id *identity) intermediates() (certs []*x509.Certificate) {
	for _, der := range id.pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			certs = append(certs, cert)
		}
	}
	return certs
}

// intermediateFor returns the intermediate certificate of id that has signed leaf, or nil.
func (id *identity) intermediateFor(leaf *x509.Certificate) *x509.Certificate {
	for _, cert := range id.intermediates() {
		if !isSelfIssued(cert) && leaf.CheckSignatureFrom(cert) == nil {
			return cert
		}
	}
	return nil
}

// verifyChain fails unless the chain leads to one of the CAs or, without any, to a root of the system.
func (id *identity) verifyChain(now time.Time) error {
	options := x509.VerifyOptions{Roots: id.roots, Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, cert := range id.intermediates() {
		options.Intermediates.AddCert(cert)
	}
	_, err := id.pair.Leaf.Verify(options)
	if err == nil && id.pool != nil { // with mutual TLS, the intermediates must allow both usages
		options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		_, err = id.pair.Leaf.Verify(options)
	}
	if err != nil {
		return fmt.Errorf("its chain does not lead to a CA that this node trusts; check that the file has all intermediate certificates: %w", err)
	}
	return nil
}

// leafFault returns why the other side is certain to reject leaf, or nil.
func (f CertificateFiles) leafFault(leaf *x509.Certificate, now time.Time) error {
	mutual := f.CA != ""
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("it expired at %s", leaf.NotAfter.UTC().Format(time.RFC3339))
	case !allows(leaf, x509.ExtKeyUsageServerAuth):
		return errors.New("its extended key usage lacks serverAuth")
	case mutual && !allows(leaf, x509.ExtKeyUsageClientAuth):
		return errors.New("its extended key usage lacks clientAuth")
	case f.forPeers() && leaf.VerifyHostname(f.peerHost) != nil:
		return fmt.Errorf("its subject alternative names lack this member's host, %s", f.peerHost)
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	return nil
}

func allows(leaf *x509.Certificate, usage x509.ExtKeyUsage) bool {
	unrestricted := len(leaf.ExtKeyUsage) == 0 && len(leaf.UnknownExtKeyUsage) == 0
	return unrestricted || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) || slices.Contains(leaf.ExtKeyUsage, usage)
}
