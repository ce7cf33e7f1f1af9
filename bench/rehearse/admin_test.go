package rehearse

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWithTLSTheAdminTokenNeverLeavesTheHostInPlainText(t *testing.T) {
	for url, sent := range map[string]bool{"http://192.0.2.1:5280": false, "https://192.0.2.1:5280": true, "http://127.0.0.1:5280": true} {
		r := httptest.NewRequest(http.MethodGet, url, http.NoBody)
		err := authorizeAdmin(r, new(tls.Config), "secret")
		if (err == nil) != sent || (r.Header.Get("Authorization") == "Bearer secret") != sent {
			t.Errorf("%s: got %v and %v", url, err, r.Header)
		}
	}
}

func TestMetricsAreReadWithTheToken(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, "ticketing_waiters 7\n")
	}))
	defer node.Close()
	trust := node.Client().Transport.(*http.Transport).TLSClientConfig
	for _, address := range []string{node.URL, node.URL + "/", node.Listener.Addr().String()} {
		metrics, err := newMetricsReader(address, "secret", trust, false).read(t.Context())
		if err != nil || metrics["ticketing_waiters"] != 7 {
			t.Errorf("%s: got %v, %v", address, metrics, err)
		}
	}
}
