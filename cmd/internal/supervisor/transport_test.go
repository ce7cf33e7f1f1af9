package supervisor

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestWithTLSOnlyALoopbackAdminListenerMayBePlain(t *testing.T) {
	respond := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	plain, secure := httptest.NewServer(respond), httptest.NewTLSServer(respond)
	defer plain.Close()
	defer secure.Close()
	bare := plain.Listener.Addr().String()
	remote := strings.Replace(bare, "127.0.0.1", "0.0.0.0", 1)
	for address, want := range map[string]bool{
		bare: true, plain.URL: true, secure.Listener.Addr().String(): true, secure.URL: true,
		"https://" + bare: false, remote: false, "http://" + remote: false,
	} {
		s := new(Supervisor)
		err := s.makeClients(bare, address, reservation.Options{TLS: &tls.Config{InsecureSkipVerify: true}})
		if err == nil {
			_, err = s.admin.Semaphore(t.Context(), "door")
		}
		response, ok := errors.AsType[*reservation.Error](err)
		reached := ok && response.Status == http.StatusTeapot
		if reached != want {
			t.Errorf("--admin %s: %v", address, err)
		}
	}
}
