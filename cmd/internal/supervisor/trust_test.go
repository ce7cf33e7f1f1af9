package supervisor

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// Only a plain answer lets a loopback admin listener go without TLS, and a wrong certificate does not.
func TestNoUnverifiedServerGetsARequest(t *testing.T) {
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the server got %s", r.URL)
	}))
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	defer node.Close()

	for address, trust := range map[string]*tls.Config{node.URL: nil, node.Listener.Addr().String(): {RootCAs: authority.New().Roots()}} {
		s := new(Supervisor)
		if err := s.makeClients(address, address, reservation.Options{TLS: trust}); err != nil {
			t.Fatal(err)
		}
		_, apiErr := s.Client.Semaphore(t.Context(), "door")
		_, adminErr := s.admin.Semaphore(t.Context(), "door")
		for _, err := range []error{apiErr, adminErr} {
			if _, unverified := errors.AsType[*tls.CertificateVerificationError](err); !unverified {
				t.Errorf("%s: %v", address, err)
			}
		}
	}
}
