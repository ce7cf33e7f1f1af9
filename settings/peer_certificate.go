package settings

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// CheckPeerCertificate returns why other members are certain to reject this member's certificate now, or nil. It does not check the
// issuer, because their PEER_TLS_CA may differ from this member's.
func (s *Settings) CheckPeerCertificate() error {
	files := s.PeerCertificates()
	if !s.Clustered() || !files.Given() {
		return nil
	}
	id, err := files.load()
	if err != nil {
		return err
	}
	if fault := files.peerFault(id.pair.Leaf, time.Now()); fault != nil {
		return fmt.Errorf("PEER_TLS_CERT %s cannot work: %w", files.Cert, fault)
	}
	return nil
}

// peerFault returns why members would reject leaf, or nil if they might accept it or the files are not for peers.
func (f CertificateFiles) peerFault(leaf *x509.Certificate, now time.Time) error {
	mutual := f.CA != ""
	switch {
	case f.peerHost == "":
		return nil
	case now.After(leaf.NotAfter):
		return fmt.Errorf("it expired at %s", leaf.NotAfter.UTC().Format(time.RFC3339))
	case !allows(leaf, x509.ExtKeyUsageServerAuth):
		return errors.New("its extended key usage lacks serverAuth")
	case mutual && !allows(leaf, x509.ExtKeyUsageClientAuth):
		return errors.New("its extended key usage lacks clientAuth")
	case leaf.VerifyHostname(f.peerHost) != nil:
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
