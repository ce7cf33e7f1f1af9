package sitecheck

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func TestTheSitesCertificateIsVerified(t *testing.T) {
	front := httptest.NewUnstartedServer(nil)
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	front.StartTLS()
	defer front.Close()
	for _, roots := range []*x509.CertPool{nil, authority.New().Roots()} {
		s := &site{origin: front.URL, opts: Options{RootCAs: roots, Timeout: timeoutsPerRun * time.Minute}}
		err := s.newClient().get(t.Context(), "/", nil).err
		if _, unverified := errors.AsType[*tls.CertificateVerificationError](err); !unverified {
			t.Errorf("got %v", err)
		}
	}
}
